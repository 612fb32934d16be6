/** The layout around every view: navigation, search, namespace selector and current user. */

import { useEffect, useRef } from 'preact/hooks';
import { auditResource } from '../../machinery/access/audit-report.ts';
import { backupsPath } from '../../machinery/volumes/backup-report.ts';
import { isLive } from '../client/connection.ts';
import { discardDraft } from '../client/draft.ts';
import { signOut } from '../client/heartbeat.ts';
import { kinds } from '../client/kinds.ts';
import { useTable } from '../client/live.ts';
import { ownNamespaces, selectedNamespace } from '../client/namespaces.ts';
import { useAllPermissions } from '../client/permissions.ts';
import { currentUser } from '../client/session.ts';
import { currentRoute, go, linkTo } from '../router.ts';
import { Activity } from './activity.tsx';
import { Applications } from './applications.tsx';
import { Apply } from './apply.tsx';
import { Backups } from './backups.tsx';
import { DeletedObjects } from './deleted.tsx';
import { KindList } from './kind-list.tsx';
import { Kinds } from './kinds.tsx';
import { Nodes } from './nodes.tsx';
import { ObjectPage } from './object.tsx';
import { OutageNotice } from './outage-notice.tsx';
import { Overview } from './overview.tsx';
import { Search } from './search.tsx';
import { Tasks } from './tasks.tsx';
import { accessPath, Users } from './users.tsx';

const navItems: readonly [name: string, path: string[]][] = [
  ['Overview', []],
  ['Applications', ['applications']],
  ['Pods', ['pods']],
  ['Nodes', ['nodes']],
  ['Services', ['services']],
  ['Ingresses', ['ingresses.networking.k8s.io']],
  ['Volumes', ['persistentvolumeclaims']],
  ['Backups', ['backups']],
  ['Events', ['events']],
  ['Deleted', ['deleted']],
  ['All resources', ['kinds']],
  ['Apply YAML', ['apply']],
  ['Activity', ['activity']],
  ['Users', ['access']],
];

export function Frame() {
  const { path } = currentRoute.value;
  const namespace = selectedNamespace();
  const { mayGet, mayPost } = useAllPermissions();
  const { isKnown, mayChange, may } = useAllPermissions(namespace ?? 'default');
  const isOffered: Record<string, boolean> = {
    Backups: mayGet(backupsPath),
    'Apply YAML': mayChange,
    Activity: may('list', auditResource),
    Users: mayPost(`${accessPath}/add`),
  };
  const shown = navItems.filter(([name]) => isOffered[name] ?? true);

  // A phone shows only a part of the navigation.
  const nav = useRef<HTMLElement>(null);
  useEffect(() => {
    const bar = nav.current as HTMLElement;
    const resizes = new ResizeObserver(() => {
      const tab = bar.querySelector<HTMLElement>('[aria-current]');
      if (tab) bar.scrollLeft = tab.offsetLeft - (bar.clientWidth - tab.offsetWidth) / 2;
    });
    resizes.observe(bar);
    return () => resizes.disconnect();
  }, [path[0], shown.length]);

  return (
    <>
      <a class="skip" href="#main" target="_self">
        Skip to content
      </a>
      <header>
        <a class="brand" href={linkTo([])}>
          <img src="/ui/icon.svg" alt="" width="24" height="24" /> Kontiki
        </a>
        <SearchBox />
        <Namespaces chosen={namespace} />
        <Person />
      </header>
      <nav ref={nav} aria-label="Main">
        {shown.map(([name, to]) => (
          <a key={name} href={linkTo(to, { namespace })} aria-current={path[0] === to[0] ? 'page' : undefined}>
            {name}
          </a>
        ))}
      </nav>
      <main id="main" tabIndex={-1} class={isLive.value ? undefined : 'stale'}>
        <OutageNotice />
        <Tasks />
        <View path={path} namespace={namespace} isReadOnly={isKnown && !mayChange} />
      </main>
    </>
  );
}

function View({ path, namespace, isReadOnly }: { path: string[]; namespace: string | undefined; isReadOnly: boolean }) {
  const [first, ...rest] = path;
  if (first === undefined) return <Overview namespace={namespace} />;
  if (first === 'search') return <Search text={currentRoute.value.query.get('q') ?? ''} />;
  if (kinds.value.length === 0) return <p class="note">Loading …</p>;
  if (first === 'applications') return <Applications namespace={namespace} />;
  // A custom resource may be named backups too, but its links have its group.
  if (first === 'backups') return <Backups />;
  if (first === 'apply' && isReadOnly) return <p role="alert">You may not change anything in {namespace ?? 'default'}.</p>;
  if (first === 'apply') return <Apply namespace={namespace} />;
  if (first === 'kinds') return <Kinds />;
  if (first === 'activity') return <Activity namespace={namespace} />;
  if (first === 'access') return <Users />;
  if (first === 'deleted') return <DeletedObjects key={namespace} namespace={namespace} />;
  if (first === 'nodes' && rest.length === 0) return <Nodes />;
  // A cluster-scoped object has one path segment; others have their namespace first.
  if (rest.length === 0) return <KindList name={first} namespace={namespace} />;
  const name = rest.at(-1) as string;
  return <ObjectPage key={path.join('/')} kindName={first} namespace={rest.length > 1 ? rest[0] : undefined} name={name} />;
}

function SearchBox() {
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const text = String(new FormData(event.target as HTMLFormElement).get('q')).trim();
    if (text) go(linkTo(['search'], { q: text }));
  };
  return (
    <search>
      <form onSubmit={submit}>
        <input
          id="search"
          name="q"
          type="search"
          aria-label="Search"
          aria-keyshortcuts="/"
          placeholder="Search: name, image, IP address, label  ( / )"
          value={currentRoute.value.query.get('q') ?? ''}
        />
      </form>
    </search>
  );
}

function Namespaces({ chosen }: { chosen: string | undefined }) {
  const own = ownNamespaces();
  const { rows } = useTable('/api/v1/namespaces');
  const names = rows.map(({ object }) => object.metadata.name).sort();
  const choose = (event: Event) => {
    const { path, query } = currentRoute.value;
    const others = Object.fromEntries([...query].filter(([name]) => name !== 'namespace'));
    // An object's page is tied to its namespace, so switching namespaces goes to the list.
    const to = path[0] === 'search' ? path : path.slice(0, 1);
    go(linkTo(to, { ...others, namespace: (event.target as HTMLSelectElement).value }));
  };
  return (
    <select aria-label="Namespace" value={chosen ?? ''} onChange={choose}>
      {own.length === 0 && <option value="">All namespaces</option>}
      {[...new Set([...own, ...names, ...(chosen ? [chosen] : [])])].map((name) => (
        <option key={name} value={name}>
          {name}
        </option>
      ))}
    </select>
  );
}

function Person() {
  const { user, version } = currentUser.value ?? {};
  return (
    <details class="person">
      <summary>{user?.name}</summary>
      <div>
        <p>{user?.groups.join(', ')}</p>
        <p>Kubernetes API {version}</p>
        <button type="button" onClick={() => discardDraft() && void signOut()}>
          Sign out
        </button>
      </div>
    </details>
  );
}
