/** Users with client certificates: issues and revokes their kubeconfigs and roles. */

import { useState } from 'preact/hooks';
import { auditResource } from '../../machinery/access/audit-report.ts';
import {
  type AccessView,
  matchCertificates,
  type Revocation,
  revokesLastAdmin,
  roleGrantText,
} from '../../machinery/access/user-access.ts';
import { certificateCodec } from '../../machinery/codecs.ts';
import { call } from '../client/call.ts';
import { useObjects } from '../client/live.ts';
import { useAllPermissions } from '../client/permissions.ts';
import { usePolled } from '../client/polling.ts';
import { currentUser } from '../client/session.ts';
import { begin } from '../client/tasks.ts';
import { ActionButtons } from '../parts/action-buttons.tsx';
import { save } from '../parts/files.ts';
import { Ago } from '../parts/times.tsx';
import { linkTo } from '../router.ts';

export const accessPath = '/kontiki/access';
const everyMs = 5_000;
const dayMs = 86_400_000;

export function Users() {
  const { result, failure, again } = usePolled<AccessView[]>(accessPath, everyMs);
  const { mayPost } = useAllPermissions();
  const all = certificateCodec.decode<AccessView[]>(result ?? []);
  const good = all.filter(({ state }) => state === 'good');
  const names = [...new Set(good.map(({ name }) => name))];
  return (
    <>
      <h1>Users</h1>
      <p class="note">Users with a client certificate in their kubeconfig. OIDC users and ServiceAccounts are not listed here.</p>
      {mayPost(`${accessPath}/add`) && <AddPerson all={all} onDone={again} />}
      {failure && <p role="alert">{failure}</p>}
      {!result && !failure && <p class="note">Loading …</p>}
      <ul class="events">
        {names.map((name) => (
          <Person key={name} name={name} all={good} onDone={again} />
        ))}
      </ul>
    </>
  );
}

function rolesOf(user: string, all: readonly AccessView[]): string[] {
  return [...new Set(all.flatMap(({ name, rights }) => (name === user ? rights.map(roleGrantText) : [])))];
}

function Person({ name, all, onDone }: { name: string; all: readonly AccessView[]; onDone(): void }) {
  const { may, mayPost } = useAllPermissions();
  const own = matchCertificates(name, all);
  const roles = rolesOf(name, all);
  const used = Math.max(...own.map(({ usedMs = 0 }) => usedMs));
  const lastDay = new Date(Math.max(...own.map(({ untilMs }) => untilMs))).toLocaleDateString();
  const question = [
    `Revoke all certificates of ${name} (${own.length})? This takes effect immediately on all nodes. Their open connections are closed, and the role bindings created here are removed.`,
    name === currentUser.value?.user.name ? 'You are signed in with one of them.' : '',
    revokesLastAdmin(own, all)
      ? 'No other user has an admin certificate: afterwards only root on a control-plane node can create one, with kontiki kubeconfig.'
      : '',
  ];
  const revoke = async () => {
    const body = { who: name };
    const { issued } = await call<Revocation>(`${accessPath}/revoke`, { method: 'POST', body });
    onDone();
    const left =
      issued &&
      ` Tokens or certificates that ${name} has made are still valid (${issued.left}): see kontiki access revoke ${name} --issued.`;
    return `Revoked all certificates of ${name}.${left ?? ''}`;
  };
  return (
    <li>
      <strong>{name}</strong> {roles.join(', ') || 'no role'}; expires {lastDay}; last used:{' '}
      {used > 0 ? <Ago at={used} /> : 'never'}{' '}
      {may('list', auditResource) && <a href={linkTo(['activity'], { user: name })}>Activity of {name}</a>}{' '}
      {mayPost(`${accessPath}/revoke`) && (
        <ActionButtons of={name} actions={[{ name: 'Revoke', question: question.join(' ').trim(), run: revoke }]} />
      )}
    </li>
  );
}

function AddPerson({ all, onDone }: { all: readonly AccessView[]; onDone(): void }) {
  const [typed, setTyped] = useState('');
  const held = rolesOf(typed, all);
  const roles = useObjects('/apis/rbac.authorization.k8s.io/v1/clusterroles').items.map(({ metadata }) => metadata.name);
  const namespaces = useObjects('/api/v1/namespaces').items.map(({ metadata }) => metadata.name);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.target as HTMLFormElement);
    const text = (field: string) => String(form.get(field)).trim();
    const [name, role, namespace] = [text('name'), text('role'), text('namespace')];
    const body = { name, role, namespace, forMs: Number(text('days')) * dayMs, server: location.origin };
    void begin(`Add ${name}`, async () => {
      const { kubeconfig } = await call<{ kubeconfig: string }>(`${accessPath}/add`, { method: 'POST', body });
      save(`${name}.kubeconfig`, new Blob([kubeconfig]));
      onDone();

      const kept = held.length > 0 ? ` ${name} also keeps ${held.join(', ')}.` : '';
      return `Saved as ${name}.kubeconfig.${kept} Anyone with this file has the permissions of ${name}, so share it only with that user.`;
    });
  };
  return (
    <details class="card">
      <summary>Add user</summary>
      <form class="tools" onSubmit={submit}>
        <label>
          Name{' '}
          <input
            name="name"
            required
            maxLength={64}
            autocomplete="off"
            onInput={(event) => setTyped(event.currentTarget.value.trim())}
          />
        </label>
        <label>
          Role{' '}
          <select name="role">
            {roles
              .filter((role) => !role.startsWith('system:'))
              .sort()
              .map((role) => (
                <option key={role} selected={role === 'view'}>
                  {role}
                </option>
              ))}
          </select>
        </label>
        <label>
          Scope{' '}
          <select name="namespace">
            <option value="">cluster-wide</option>
            {namespaces.sort().map((namespace) => (
              <option key={namespace}>{namespace}</option>
            ))}
          </select>
        </label>
        <label>
          Valid for <input name="days" type="number" min="1" max="365" value="365" required /> days
        </label>
        <button type="submit">Add and download kubeconfig</button>
      </form>
      {held.length > 0 && (
        <p role="status" class="waiting">
          {typed} already has {held.join(', ')}. A further role removes none: to lower the permissions, revoke the user first.
        </p>
      )}
    </details>
  );
}
