/** Rolling reboots: the leader drains one node at a time, and that node reboots its own host. */

import type { Api } from '../../api/types.ts';
import { randomBytes } from '../../lib/random.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import type { MemberUpdate } from '../../rpc/messages/membership.ts';
import type { Handlers, RpcClient } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { whatIf } from '../../what-if/what-if.ts';
import type { MemberAdministration } from '../membership/administration.ts';
import { type PartContext, records, type Source } from '../part.ts';
import { dueNodeIn, rebootRecord } from '../reboot-record.ts';
import type { SettingsWatcher } from '../settings/node.ts';
import { rebootHandlers } from './calls.ts';
import { RebootReconciler } from './leader.ts';
import { type NodeRebootOptions, nodeReboot, type OwnHost } from './node.ts';
import { exchangeHostReport } from './orders.ts';
import type { RebootSources } from './view.ts';

export interface RebootPlatform {
  openOwnHost(): OwnHost;
}

type Node = PartContext & RebootPlatform;

function runOnNode(node: Node, exchange: NodeRebootOptions['exchange'], onDue: Source): void {
  const { identity, host, logger } = node;
  const options = { identity, ownHost: node.openOwnHost(), exchange, watch: [onDue], clock: host.alignedClock };
  node.run(nodeReboot({ ...options, logger: logger.child({ part: 'reboot' }) }));
}

interface Needs extends Node {
  encryption: { store: ClusterStore };
  api: Api;
  health: NodeHealth;
  administration: MemberAdministration;
  shared: SettingsWatcher;
  whatIf: ReturnType<typeof whatIf>;
}

export function rebootPart(node: Needs) {
  const { encryption, api, health, administration, shared, identity, host } = node;
  const { store } = encryption;
  const sources: RebootSources = {
    store,
    api,
    health,
    members: () => administration.list(),
    whatIf: (change, of, signal) => node.whatIf({ query: new URLSearchParams({ change, of }), client: api.client(), signal }),
    window: () => shared.now.reboots.window,
    newId: () => randomBytes(host.random, 8).toString('hex'),
    clock: host.alignedClock,
  };
  const logger = node.logger.child({ part: 'reboot' });
  node.whileLeading(() => [new RebootReconciler({ ...sources, logger })]);

  const exchange: Handlers['POST /cluster/host'] = (report, signal) => exchangeHostReport(sources, report, signal);
  // The shared store refuses reads during a repair, which also calls this listener.
  const onChange = records(store.local, rebootRecord.key);
  runOnNode(node, exchange, (listener) => onChange(() => dueNodeIn(store.local) === identity.nodeName && listener()));
  return { handlers: { ...rebootHandlers(sources), 'POST /cluster/host': exchange } };
}

export function workerRebootPart(
  node: Node & { remote(): RpcClient; updates(listener: (update: MemberUpdate) => void): void },
): void {
  runOnNode(
    node,
    (report, signal) => node.remote().call('POST /cluster/host', report, signal),
    (listener) => {
      node.updates(({ dueForReboot }) => dueForReboot === node.identity.nodeName && listener());
      // The feed ends with this role.
      return () => undefined;
    },
  );
}
