/** Reads the cluster as the plan needs it. Any control-plane node can. */

import type { Api } from '../../api/types.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import * as r from '../../machinery/resources/resources.ts';
import { isWitness } from '../../records/cluster-records.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { MemberView } from '../../rpc/messages/membership.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { WhatIfResponse } from '../../what-if/what-if-response.ts';
import { hostFactsOf } from '../reboot-record.ts';
import { turnNodes } from '../turns.ts';
import type { ClusterView } from './obstacles.ts';

export interface RebootSources {
  store: ClusterStore;
  api: Pick<Api, 'client'>;
  health: NodeHealth;
  members(): Promise<MemberView[]>;
  whatIf(change: 'drain' | 'fails', nodeName: string, signal: AbortSignal): Promise<WhatIfResponse>;
  /** The setting `reboots.window`. */
  window(): string | undefined;
  newId(): string;
  clock: Clock;
}

/** The store must be up to date. */
export async function readView({ store, api, health, members }: RebootSources, signal: AbortSignal): Promise<ClusterView> {
  const views = await members();
  const local = { resourceVersion: '0', signal };
  const { items: nodes } = await api.client().list(r.nodes, local);
  const { items: volumes } = await api.client().list(r.persistentVolumes, local);

  const byId = new Map(views.map((view) => [view.id, view]));
  const leaderId = views.find(({ role }) => role === 'leader')?.id;
  const all = turnNodes({ members: membersIn(store), nodes, health, leaderId }, (member) => {
    const { role = 'joining', wanted = 'auto', version = null } = byId.get(member.id) ?? {};
    return { role, wanted, version, isWitness: isWitness(member), host: hostFactsOf(store, health, member.nodeName) };
  });
  return { members: all, nodes, volumes };
}
