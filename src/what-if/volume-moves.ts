/** Finds the nodes on which a PVC's pods could run, if its volume moved there. */
import { TimeSlicer } from '../lib/async/time-slicer.ts';
import type { Node } from '../machinery/kinds/types.ts';
import { isReady } from '../machinery/objects/conditions.ts';
import * as r from '../machinery/resources/resources.ts';
import { badRequest } from '../machinery/values/status.ts';
import { listed } from '../machinery/values/words.ts';
import { localVolumeOf } from '../machinery/volumes/local.ts';
import { SchedulingSimulation } from '../scheduler/simulation.ts';
import { controllerOf } from '../scheduler/trial.ts';
import type { QueryRequest } from '../why/concurrency-limit.ts';
import type { NodesOptions } from './node-effects.ts';
import { plainResponse, type WhatIfResponse } from './what-if-response.ts';

/** The query has `namespace`, and the PVC's name in `of`. The effects say why the other nodes are no targets. */
export async function moving({ query, client, signal }: QueryRequest, options: NodesOptions): Promise<WhatIfResponse> {
  const [namespace, claim] = [query.get('namespace') || 'default', query.get('of') ?? ''];
  const { spec } = await client.get(r.persistentVolumeClaims, claim, { namespace, signal });
  const local = spec?.volumeName && localVolumeOf(await client.get(r.persistentVolumes, spec.volumeName, { signal }));
  if (!local) throw badRequest(`PVC ${namespace}/${claim} has no local or replicated volume, so it cannot move`);

  const simulation = await SchedulingSimulation.open({ ...options, client: options.client() }, signal);
  const unowned = simulation.usersOf(namespace, claim).find((pod) => pod.spec?.nodeName && !controllerOf(pod));
  const obstacleOn = (node: Node): string | undefined => {
    if (unowned) return `pod ${unowned.metadata.name} uses the volume, and has no controller to recreate it`;
    if (!isReady(node)) return 'not ready';
    if (node.spec?.unschedulable) return 'cordoned';
    const misfit = simulation.misfitOn(node.metadata.name, namespace, claim);
    return misfit && `pod ${misfit.pod.metadata.name} would stay Pending: ${misfit.reasons.join('; ')}`;
  };

  const yielder = new TimeSlicer(options.clock);
  const nodesByObstacle = new Map<string | undefined, string[]>();
  for (const node of simulation.nodes.filter(({ metadata }) => metadata.name !== local.node)) {
    const obstacle = obstacleOn(node);
    nodesByObstacle.getOrInsert(obstacle, []).push(node.metadata.name);
    if (yielder.over()) await yielder.next();
  }

  const targets = nodesByObstacle.get(undefined) ?? [];
  const effects = [...nodesByObstacle].flatMap(([obstacle, nodes]) => (obstacle ? `${listed(nodes)}: ${obstacle}` : []));
  const about = `If the volume of ${namespace}/${claim} moved now`;
  return { ...plainResponse({ about, effects, harm: targets.length > 0 ? 'none' : 'some', fixes: [] }), targets };
}
