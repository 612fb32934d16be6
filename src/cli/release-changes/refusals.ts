/** What a cluster must do before it can be upgraded to this release. */

import { isTooOld, tooOldText, upgradeFix } from '../../cluster/upgrade/cli.ts';
import { version, versionIn } from '../../lib/version.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { Api } from '../client/api-access.ts';
import { callApi } from '../client/cluster-call.ts';
import { type Impact, impactOf } from './impact.ts';
import type { Survey } from './survey.ts';

/** An agent of 1.3.0 repeats this Event while that process runs. */
const outdatedReplication = 'reason=ReplicationProcessOutdated';

/** A daemon shows only 300 characters of a refusal, so keep them short. */
const refusals = {
  'old-nodes': { change: tooOldText('a node'), fix: upgradeFix },
  'pending-defaults': {
    change: `the cluster has pending defaults, whose old behavior ${version} lacks`,
    fix: 'with 1.3.0, list them by "kontiki upgrade defaults", then run "kontiki upgrade defaults --adopt all"',
  },
  'old-replication': {
    change: 'a node still runs the replication process of 1.0.0 or earlier',
    fix: `drain and uncordon each such node, then run: kubectl delete events -A --field-selector ${outdatedReplication}`,
  },
};

function refusalFor(name: keyof typeof refusals, objects: readonly string[]): Impact[] {
  return objects.length > 0 ? [{ ...impactOf({ name, ...refusals[name] }, objects), isRefusal: true }] : [];
}

function oldNodes(nodes: readonly { name: string; version?: string | null }[]): Impact[] {
  const old = nodes.flatMap(({ name, version: release }) => (release && isTooOld(release) ? `Node ${name} (${release})` : []));
  return refusalFor('old-nodes', old);
}

export async function refusalsOf(api: Api, survey: Survey): Promise<Impact[]> {
  const nodes = await survey.list(r.nodes);
  const old = oldNodes(
    nodes.map(({ metadata, status }) => ({ name: metadata.name, version: versionIn(status?.nodeInfo?.kubeletVersion) })),
  );
  // Their daemons may lack the calls below.
  if (old.length > 0) return old;

  // A witness has no Node.
  const members = await callApi(api, 'GET /members', []);
  const { pending } = await callApi(api, 'GET /defaults', []);
  const events = await api.client.list(r.events, { fieldSelector: outdatedReplication });
  const replicating = events.items.map(({ involvedObject }) => `Node ${involvedObject.name}`);
  return [...oldNodes(members), ...refusalFor('pending-defaults', pending), ...refusalFor('old-replication', replicating)];
}
