/** Alerts: the leader evaluates rules (rules.ts), records problems that persist, and notifies the configured receivers. */
import type { Api, Explain } from '../../api/types.ts';
import { cutText } from '../../lib/cut-text.ts';
import type { Alert } from '../../rpc/messages/alerts.ts';
import type { Handlers } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import { manifestStatus } from '../gitops/index.ts';
import type { MemberAdministration } from '../membership/administration.ts';
import type { HealthTable } from '../membership/health-table.ts';
import type { PartContext } from '../part.ts';
import type { SettingsWatcher } from '../settings/node.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { Facts } from './facts.ts';
import { AlertReconciler } from './leader.ts';
import { type ReceiverIo, receiversOf } from './receivers.ts';
import { alertsIn } from './record.ts';

export { fillingText, fillingUp } from './filling-up.ts';
export { nodeProblems } from './slow-network.ts';
export { alertsIn };

export interface AlertsPlatform {
  receiverIo: ReceiverIo;
}

interface Needs extends PartContext, AlertsPlatform {
  state: StateReplica;
  encryption: { store: ClusterStore };
  api: Api;
  administration: MemberAdministration;
  health: HealthTable;
  explain: Explain;
  shared: SettingsWatcher;
}

export function alertsPart(node: Needs): { handlers: Handlers<'GET /alerts'> } {
  const { config, state, encryption, api, administration, health, explain, shared, clock, logger } = node;
  const manifests = () => manifestStatus(encryption.store.local);
  const facts = new Facts({ store: state.local, api, members: () => administration.list(), health, manifests, clock });
  node.run(
    new AlertReconciler({
      nodeName: config.nodeName,
      store: state.cluster,
      leads: async () => (await state.status()).role === 'leader',
      check: () => facts.check(),
      explain: (alert, signal) => explained(alert, explain, api, signal),
      receivers: () => receiversOf(shared.now.alerts.receivers, node.receiverIo),
      clock,
      logger: logger.child({ part: 'alerts' }),
    }),
  );
  return { handlers: { 'GET /alerts': async () => alertsIn(state.local) } };
}

const textMax = 400;

/** Adds the last reason and fix that `kontiki why` gives for a workload: they concern its pods. */
async function explained(alert: Alert, explain: Explain, api: Api, signal: AbortSignal): Promise<Alert> {
  const [area, kind = '', namespace = '', name = ''] = alert.id.split('/');
  if (area !== 'workloads') return alert;
  const query = new URLSearchParams({ of: `${kind.toLowerCase()}/${name}`, namespace });
  try {
    const { why, cures } = (await explain({ query, client: api.client(), signal })) as { why: string[]; cures: string[] };
    const [reason, change] = [why.at(-1), cures.at(-1)];
    const cause = reason ? `${alert.cause}; ${cutText(reason, textMax)}` : alert.cause;
    return { ...alert, cause, cure: change ? `${change}; more: ${alert.cure}` : alert.cure };
  } catch {
    // The alert is sent anyway; running the query again shows the error.
    return alert;
  }
}
