/** Reports a lost quorum, and a changed IP address as its cause. Pure. */
import { guidePath } from '../lib/manual.ts';
import { type QuorumLoss, quorumCause, quorumFix, stateAgeText } from '../machinery/diagnosis/quorum-loss.ts';
import type { MemberView } from '../rpc/messages/membership.ts';
import { type Finding, problem } from './finding.ts';

export function examineQuorum(loss: QuorumLoss, nowMs: number): Finding {
  return problem('quorum', `${quorumCause(loss)}; ${stateAgeText(loss, nowMs)}`, quorumFix);
}

interface Addresses {
  /** This node's IP addresses in the member list. */
  recorded: readonly string[];
  /** The host's IP addresses. */
  current: readonly string[];
  peerPort: number;
}

/** A node that reaches another one announces its new address by itself. */
export function examineAddressChange({ recorded, current, peerPort }: Addresses, others: readonly MemberView[]): Finding[] {
  const hasMoved = recorded.length > 0 && !recorded.some((address) => current.includes(address));
  if (!hasMoved || others.length === 0 || others.some(({ verdict }) => verdict === 'alive')) return [];

  const message = `this node's IP address has changed from ${recorded[0]}, and it reaches no other node: theirs may have changed too`;
  const steps = [
    'on every node: systemctl stop kontiki',
    `put KONTIKI_OPTIONS="--join ADDRESS:${peerPort}" into /etc/default/kontiki, with the new address of any other node`,
    'systemctl start kontiki',
    `remove that line when kontiki member list shows the new addresses (${guidePath('nodes.md')}, "Change IP addresses")`,
  ];
  return [problem('IP address', message, steps.join('; '))];
}
