/** Makes the daemon's part that looks after alerts. */
import type { Api, Explain } from '../../api/types.ts';
import type { NodeConfig } from '../../config/config.ts';
import { cutText } from '../../lib/cut-text.ts';
import type { Alert } from '../../rpc/messages/alerts.ts';
import type { ManifestStatus } from '../../rpc/messages/gitops.ts';
import type { DaemonContext } from '../context.ts';
import type { MemberAdministration } from '../membership/administration.ts';
import type { HealthTable } from '../membership/health-table.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { Facts } from './facts.ts';
import { AlertKeeper } from './keeper.ts';
import { receiversOf } from './receivers.ts';

interface Cluster {
  state: StateReplica;
  api: Api;
  administration: MemberAdministration;
  health: HealthTable;
  explain: Explain;
  manifests: () => readonly ManifestStatus[];
  /** The settings as they are now. */
  settings: () => NodeConfig['alerts'];
}

export function alertKeeper(
  { config, clock, logger }: Pick<DaemonContext, 'config' | 'clock' | 'logger'>,
  { state, api, administration, health, explain, manifests, settings }: Cluster,
): AlertKeeper {
  const facts = new Facts({ store: state.local, api, members: () => administration.list(), health, manifests, clock });
  return new AlertKeeper({
    nodeName: config.nodeName,
    store: state.cluster,
    leads: async () => (await state.status()).role === 'leader',
    look: () => facts.look(),
    explain: (alert, signal) => explained(alert, explain, api, signal),
    receivers: () => receiversOf(settings().receivers),
    clock,
    logger: logger.child({ part: 'alerts' }),
  });
}

const textMax = 400;

/** Adds the last reason and cure that `kontiki why` gives for a workload: they are about its pods. */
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
    // It is told all the same; whoever asks again gets the error.
    return alert;
  }
}
