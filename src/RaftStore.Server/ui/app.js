import { html, render, useEffect, useErrorBoundary, useState } from './lib/preact.js';
import { finishSignOn, get, isLoggedIn, logIn, logOut, startSignOn } from './lib/api.js';
import { link, useAction, useRoute, useTask } from './lib/hooks.js';
import { describeCluster } from './lib/model.js';
import { Monitor } from './lib/monitor.js';
import { Backups } from './views/backups.js';
import { Changes } from './views/changes.js';
import { Badge, Empty, Failure } from './views/components.js';
import { Keys } from './views/keys.js';
import { Locks } from './views/locks.js';
import { Load, Overview } from './views/overview.js';
import { isEditing } from './views/value.js';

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
  const endSession = async () => setLogin({ signOnError: await logOut() });
  return login ? html`<${Login} ...${login} onDone=${() => setLogin(null)} />` : html`<${Dashboard} onLogOut=${endSession} />`;
}

function Dashboard({ onLogOut }) {
  const [{ monitor }, setState] = useState({});
  useTask(signal => {
    const started = new Monitor(() => {
      if (signal.aborted) return;
      if (started.error?.status === 401 && !isEditing()) onLogOut();
      else setState({ monitor: started });
    }, signal);
  }, []);
  const route = useRoute();
  const page = PAGES.find(one => one.path === route.page) ?? PAGES[0];
  const model = monitor?.cluster && describeCluster(monitor);
  useEffect(() => void (document.title = [page.title, monitor?.self?.name, 'RaftStore'].filter(Boolean).join(' · ')));
  return html`
    <header class="top">
      <a class="brand" href=${link('')}><img src="icon.svg" alt="" />RaftStore</a>
      <nav aria-label="Pages">
        ${PAGES.map(one => html`<a href=${link(one.path)} aria-current=${one === page && 'page'}>${one.title}<span>${one.more}</span></a>`)}
      </nav>
      <div class="actions">
        ${model && html`<${Health} alarms=${model.alarms} isOffline=${monitor.error} />`}
        <${ThemeSwitch} />
        ${isLoggedIn() && html`<button onClick=${onLogOut}>Log out</button>`}
      </div>
    </header>
    <main class=${monitor?.error && 'offline'}>
      <h1>${page.title}</h1>
      ${monitor?.error?.status === 401 ? html`<${LoginEnded} onLogIn=${onLogOut} />`
        : monitor?.error && html`<${Offline} error=${monitor.error} members=${model?.members.filter(member => member !== model.self)} />`}
      ${model && page.readsStore && model.self?.isStale !== false && html`
        <p class="notice warn" role="status">
          <b>This data may be stale.</b> It is the copy on ${monitor.self.name}, which ${model.self?.healthy ? 'is behind' : 'has no leader and cannot write'}.
        </p>`}
      ${model && page.asksMembers && !monitor.error && html`<${MissingDetails} members=${model.members} onLogIn=${onLogOut} />`}
      ${model ? html`<${Page} key=${page.path} View=${page.View} model=${model} monitor=${monitor} parameters=${route.parameters} />`
        : !monitor?.error && html`<${Empty}>${monitor ? describeStart(monitor.self) : 'Loading…'}<//>`}
    </main>`;
}

/** A node without a cluster has only its health checks to show. */
function describeStart({ name, problems }) {
  return problems?.map(problem => `${problem.check} on ${name}. ${problem.message} ${problem.remedy}`).join(' ') || 'Loading…';
}

/** A page that throws must not leave old data on the screen as if it were current. */
function Page({ View, ...props }) {
  const [error] = useErrorBoundary(reportError);
  return error ? html`<p class="notice bad" role="alert"><b>This page failed.</b> Reload it. ${error.message}</p>` : html`<${View} ...${props} />`;
}

const Health = ({ alarms, isOffline }) => html`
  <a href=${link('backups')} aria-live="polite">
    <${Badge} tone=${isOffline || alarms.some(alarm => alarm.tone === 'bad') ? 'bad' : alarms.length > 0 ? 'warn' : 'good'}>
      ${isOffline ? 'Offline' : alarms.length === 0 ? 'Healthy' : alarms.length === 1 ? '1 alarm' : `${alarms.length} alarms`}
    <//>
  </a>`;

/** A page that came over https links to no http address, where its user would log in without TLS. */
const Offline = ({ error, members = [] }) => html`
  <p class="notice bad" role="alert">
    <b>${error.message}</b> This page is out of date, and keeps retrying.
    ${members.filter(member => RegExp(`^(https:|${location.protocol})//`).test(member.client))
      .map(member => html` <a href="${member.client}/ui/">Open ${member.name}</a>`)}
  </p>`;

/** The login form replaces the page, so it must wait while a value is being edited. */
const LoginEnded = ({ onLogIn }) => html`
  <p class="notice bad" role="alert">
    <b>Your login has ended, and your edit is not saved.</b> Copy it before you log in again. <button onClick=${onLogIn}>Log in</button>
  </p>`;

/** Explains gaps in the tables and plots. A member that is down has an alarm instead. */
function MissingDetails({ members, onLogIn }) {
  const missing = members.filter(member => member.error && (member.healthy || member.isHidden));
  return missing.length > 0 && html`
    <p class="notice warn" role="status">
      <b>No details of ${missing.map(member => member.name).join(', ')}.</b> ${missing[0].error.message}
      ${missing[0].error.status === 401 && html` <button onClick=${onLogIn}>Log in</button>`}
    </p>`;
}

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
