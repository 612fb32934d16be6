/** The output of `kontiki access`: users' roles, and the effects of a revocation. Pure. */
import {
  type AccessView,
  type KeptBinding,
  matchCertificates,
  revokesLastAdmin,
  roleGrantText,
} from '../../machinery/access/user-access.ts';
import { quoted } from '../../machinery/commands/ssh.ts';
import { humanDuration } from '../../machinery/values/duration.ts';
import { textTable } from '../terminal/output.ts';

const idLength = 10;
/** A use is recorded once an hour. */
const hourMs = 3_600_000;

const usedText = (agoMs: number) => (agoMs < hourMs ? 'within 1h' : `${humanDuration(agoMs)} ago`);

function fromText({ purpose, node }: AccessView): string {
  if (purpose === 'machine') return `file on ${node}`;

  const origins = {
    access: 'kontiki access',
    kubeconfig: 'kontiki kubeconfig',
    request: 'CSR',
    seen: 'earlier release',
  };
  return origins[purpose];
}

export function accessTable(users: readonly AccessView[], nowMs: number): string {
  const rows = users.map((one) => [
    one.name,
    one.state,
    new Date(one.untilMs).toISOString().slice(0, 10),
    one.usedMs === undefined ? 'never' : usedText(nowMs - one.usedMs),
    fromText(one),
    one.id.slice(0, idLength),
    one.rights.map(roleGrantText).join(', ') || 'none',
  ]);
  return textTable([['NAME', 'STATE', 'EXPIRES', 'LAST USED', 'SOURCE', 'ID', 'ROLES'], ...rows]);
}

export function keptBindingText({ name, namespace, user, role, isShared }: KeptBinding): string {
  const binding = namespace ? `rolebinding ${quoted(name)} -n ${namespace}` : `clusterrolebinding ${quoted(name)}`;
  const fix = isShared ? `to remove the user from it: kubectl edit ${binding}` : `to remove it: kubectl delete ${binding}`;
  return `a binding still grants ${role} to ${user}; ${fix}`;
}

/** The effects of the revocation, with warnings. */
export function revocationText(who: string, users: readonly AccessView[], nowMs: number): string {
  const good = users.filter(({ state }) => state === 'good');
  const meant = matchCertificates(who, users).filter((one) => good.includes(one));
  if (meant.length === 0) {
    const names = [...new Set(good.map(({ name }) => name))].join(', ');
    return `No certificate of ${who} is known. This ends their dashboard sessions, and certificates that an earlier release issued and that have not been used since. An OIDC user must also be disabled at the provider.\nKnown users: ${names}\n`;
  }
  const lines = [`These certificates will be revoked on all nodes:\n${accessTable(meant, nowMs)}`];
  if (meant.some(({ purpose }) => purpose === 'machine')) {
    lines.push('Nodes regenerate their own kubeconfig files within a minute.\n');
  }
  if (revokesLastAdmin(meant, users)) {
    lines.push(
      'WARNING: no other user has an administrator certificate. Afterwards only root on a control-plane node can issue one: kontiki kubeconfig\n',
    );
  }
  return lines.join('\n');
}
