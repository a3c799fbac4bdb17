// An OpenID provider for the suite Issuers: node provider.mjs PORT REDIRECT_URI KEY_FILE...
// The first key signs. Its login page accepts any name, and only ada is in the group shop.
import { createPrivateKey } from 'node:crypto';
import { readFileSync } from 'node:fs';

const { Provider } = await import(process.env.OIDC_PROVIDER);
const [port, redirectUri, ...keyFiles] = process.argv.slice(2);
const people = { ada: { name: 'Ada Example', groups: ['staff', 'shop'] } };

const provider = new Provider(`http://127.0.0.1:${port}`, {
  jwks: { keys: keyFiles.map(file => createPrivateKey(readFileSync(file)).export({ format: 'jwk' })) },
  clients: [
    { client_id: 'dashboard', token_endpoint_auth_method: 'none', redirect_uris: [redirectUri] },
    { client_id: 'job', client_secret: 'test', grant_types: ['client_credentials'], response_types: [] },
  ],
  claims: { openid: ['sub'], profile: ['name'], groups: ['groups'] },
  findAccount: (_, id) => ({ accountId: id, claims: () => ({ sub: id, ...people[id] }) }),
  features: {
    devInteractions: { enabled: false },
    clientCredentials: { enabled: true },
    resourceIndicators: { getResourceServerInfo: () => ({ scope: '', audience: 'raftstore', accessTokenFormat: 'jwt' }) },
  },
});

provider.use(async (context, next) => {
  if (!context.path.startsWith('/interaction/')) return next();
  const accountId = context.query.name;
  if (!accountId) {
    context.type = 'html';
    context.body = '<form><label>Name<input name="name"></label><button>Continue</button></form>';
    return;
  }
  const { params } = await provider.interactionDetails(context.req, context.res);
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  context.redirect(await provider.interactionResult(context.req, context.res, result));
});

provider.listen(port, '127.0.0.1', () => console.log('listening'));
