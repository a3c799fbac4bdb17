import { html, render, useEffect, useErrorBoundary, useState } from './lib/preact.js';
import { finishSignOn, get, isLoggedIn, logIn, logOut, startSignOn } from './lib/api.js';
import { count, time } from './lib/format.js';
import { link, mayLeave, useAction, useRoute, useTask } from './lib/hooks.js';
import { Monitor } from './lib/monitor.js';
import { Backups } from './views/backups.js';
import { Changes } from './views/changes.js';
import { Badge, Empty, Failure } from './views/components.js';
import { isEditing } from './views/editor.js';
import { Keys } from './views/keys.js';
import { Locks } from './views/locks.js';
import { Load, Overview } from './views/overview.js';

const THEME = 'raftstore.theme';
const PAGES = [
  { path: '', title: 'Cluster', View: Overview, asksMembers: true },
  { path: 'load', title: 'Load', View: Load, asksMembers: true },
  { path: 'keys', title: 'Keys', View: Keys, readsStore: true },
  { path: 'changes', title: 'Changes', View: Changes, readsStore: true },
  { path: 'locks', title: 'Locks', more: ' and leases', View: Locks, readsStore: true },
  { path: 'backups', title: 'Backups', more: ' and alarms', View: Backups },
];

function App({ signOnError }) {
  const [login, setLogin] = useState(signOnError && { signOnError });
  const endSession = async reason => setLogin({ signOnError: await logOut() ?? reason });
  return login ? html`<${Login} ...${login} onDone=${() => setLogin(null)} />` : html`<${Dashboard} onLogOut=${endSession} />`;
}

function Dashboard({ onLogOut }) {
  const [{ monitor }, setState] = useState({});
  useTask(signal => {
    const started = new Monitor(() => {
      if (signal.aborted) return;
      if (started.error?.status === 401 && !isEditing()) onLogOut(isLoggedIn() && started.error);
      else setState({ monitor: started });
    }, signal);
  }, []);
  const route = useRoute();
  const page = PAGES.find(one => one.path === route.page) ?? PAGES[0];
  const model = monitor?.model;
  useEffect(() => void (document.title = [page.title, model?.own.name, 'RaftStore'].filter(Boolean).join(' · ')));

  // The address may name a key, which the next person at this tab must not see.
  const leave = () => {
    if (!mayLeave()) return;
    history.replaceState(null, '', location.pathname);
    onLogOut();
  };
  const logInAgain = () => mayLeave() && onLogOut();
  return html`
    <header class="top">
      <a class="brand" href=${link('')}><img src="icon.svg" alt="" />RaftStore</a>
      <nav aria-label="Pages">
        ${PAGES.map(one => html`<a href=${link(one.path)} aria-current=${one === page && 'page'}>${one.title}<span>${one.more}</span></a>`)}
      </nav>
      <div class="actions">
        ${model && html`<${Health} findings=${model.findings} isOffline=${monitor.error} />`}
        <${ThemeSwitch} />
        ${model?.caller.name && html`<span class="muted" title="You are logged in as this">${model.caller.name}</span>`}
        ${isLoggedIn() && html`<button onClick=${leave}>Log out</button>`}
      </div>
    </header>
    <main class=${monitor?.error && 'offline'}>
      <h1>${page.title}</h1>
      ${monitor?.error?.status === 401 ? html`<${LoginEnded} onLogIn=${logInAgain} />`
        : monitor?.error && html`<${Offline} ...${monitor} members=${model?.members.filter(member => member !== model.self)} />`}
      ${model && page.readsStore && !monitor.error && html`<${StaleCopy} ...${model.self} />`}
      ${model && page.asksMembers && !monitor.error && html`<${MissingDetails} ...${model} onLogIn=${logInAgain} />`}
      ${model ? html`<${Page} key=${page.path} View=${page.View} model=${model} monitor=${monitor} parameters=${route.parameters} />`
        : !monitor?.error && html`<${Empty}>Loading…<//>`}
    </main>`;
}

/** The pages read their own node's copy of the store. */
const StaleCopy = ({ name, health, healthy, status }) => (!healthy || !status.leader || ['lagging', 'stalled', 'out of service'].includes(health)) && html`
  <p class="notice warn" role="status"><b>This data may be stale.</b> It is the copy on ${name} (${health}).</p>`;

/** A page that throws must not leave old data on the screen as if it were current. */
function Page({ View, ...props }) {
  const [error] = useErrorBoundary(reportError);
  return error ? html`<p class="notice bad" role="alert"><b>This page failed.</b> Reload it. ${error.message}</p>` : html`<${View} ...${props} />`;
}

/** Counts as kvctl doctor does. */
function Health({ findings, isOffline }) {
  const errors = findings.filter(finding => finding.isError).length;
  const counts = [[errors, 'error'], [findings.length - errors, 'warning']].filter(([amount]) => amount > 0).map(pair => count(...pair));
  return html`
    <a href=${link('backups')} aria-live="polite">
      <${Badge} tone=${isOffline || errors > 0 ? 'bad' : findings.length > 0 ? 'warn' : 'good'}>${isOffline ? 'Offline' : counts.join(', ') || 'Healthy'}<//>
    </a>`;
}

/** A page that came over https links to no http address, where its user would log in without TLS. */
const Offline = ({ error, seenAt, members = [] }) => html`
  <p class="notice bad" role="alert">
    <b>${error.message}</b> This page is out of date${seenAt && ` since ${time(seenAt)}`}, and keeps retrying.
    ${members.filter(member => RegExp(`^(https:|${location.protocol})//`).test(member.client))
      .map(member => html` <a href="${member.client}/ui/">Open ${member.name}</a>`)}
  </p>`;

/** The login form replaces the page, so it must wait while a value is being edited. */
const LoginEnded = ({ onLogIn }) => html`
  <p class="notice bad" role="alert">
    <b>Your login has ended, and your edit is not saved.</b> Copy it before you log in again. <button onClick=${onLogIn}>Log in</button>
  </p>`;

/** A node cannot pass a client certificate on to the other members. */
const MissingDetails = ({ members, onLogIn }) => !isLoggedIn() && members.some(member => member.isDenied) && html`
  <p class="notice warn" role="status">
    <b>No details of ${members.filter(member => member.isDenied).map(member => member.name).join(', ')}.</b> <button onClick=${onLogIn}>Log in</button>
  </p>`;

function ThemeSwitch() {
  const toggle = () => {
    const isDark = (document.documentElement.dataset.theme || (matchMedia('(prefers-color-scheme: dark)').matches && 'dark')) === 'dark';
    localStorage.setItem(THEME, document.documentElement.dataset.theme = isDark ? 'light' : 'dark');
  };
  return html`
    <button class="icon" aria-label="Switch between light and dark" title="Switch between light and dark" onClick=${toggle}>
      <svg viewBox="0 0 16 16"><circle cx="8" cy="8" r="6.2" /><path d="M8 1.8a6.2 6.2 0 0 1 0 12.4z" /></svg>
    </button>`;
}

function Login({ signOnError, onDone }) {
  const [run, { busy, error }] = useAction();
  const [issuers, setIssuers] = useState([]);
  useEffect(() => void get('v1/auth/sign-on').then(list => setIssuers(list.issuers), () => {}), []);
  const submit = event => {
    event.preventDefault();
    const { user, secret } = event.target.elements;
    run(() => logIn(user.value.trim(), secret.value).then(onDone));
  };
  return html`
    <main class="login">
      <form class="card stack" onSubmit=${submit}>
        <h1 class="brand"><img src="icon.svg" alt="" />RaftStore</h1>
        ${issuers.map(issuer => html`
          <button type="button" class="primary" disabled=${busy} onClick=${() => run(() => startSignOn(issuer))}>Sign on with ${issuer}</button>`)}
        ${issuers.length > 0 && html`<span class="muted or">or</span>`}
        <label>User<input name="user" autocomplete="username" autocapitalize="off" placeholder="Leave empty for a token" autofocus /></label>
        <label>Password or token<input name="secret" type="password" autocomplete="current-password" required /></label>
        <${Failure} error=${error ?? signOnError} />
        <button class=${issuers.length === 0 ? 'primary' : null} disabled=${busy}>${busy ? 'Logging in…' : 'Log in'}</button>
      </form>
    </main>`;
}

document.documentElement.dataset.theme = localStorage.getItem(THEME) ?? '';
const signOnError = await finishSignOn().catch(error => error);
render(html`<${App} signOnError=${signOnError} />`, document.getElementById('app'));
