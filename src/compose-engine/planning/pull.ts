/** Pulls a project's images. Running containers keep their image until `up`. */

import type { Converted } from '../../compose/convert.ts';
import type { PodSpec } from '../../machinery/kinds/types.ts';
import { podsOf } from '../project/containers.ts';
import { type Inspection, inspectImages, nodesRunning, specOfService } from '../project/image-inspection.ts';
import { failed, type Session } from '../session.ts';

/** A service that does not run may start on any node. Nodes beyond this number keep the image that they have. */
const idleNodesMax = 16;

/** Throws EngineError unless all images that are neither built nor `imported` were pulled. */
export async function pullImages(
  api: Session,
  found: Converted,
  imported: ReadonlyMap<string, string>,
  limitMs: number,
): Promise<void> {
  const pods = await podsOf(api, found.project);
  const failures: string[] = [];
  for (const { service, image, isNamed, pullPolicy, build } of found.images) {
    if (!isNamed || imported.has(service) || ['never', 'build'].includes(pullPolicy)) {
      api.reporter.warn(`${service}: skipped ${image}, which is built or imported`);
      continue;
    }

    const spec = specOfService(found, service, 'Always');
    const onNodes = nodesRunning(pods, service).map((nodeName) => ({ ...spec, nodeName }));
    const pulling = onNodes.length > 0 ? inspectImages(api, onNodes, limitMs) : pullEverywhere(api, spec, limitMs);
    const failure = (await api.reporter.during(`pulling ${image}`, pulling)).find((result) => 'failure' in result);
    if (!failure) api.reporter.warn(`${service}: pulled ${image}`);
    else if (build) api.reporter.warn(`${service}: ${image} must be built: ${failure.failure}`);
    else failures.push(`${service}: cannot pull ${image}: ${failure.failure}`);
  }
  if (failures.length > 0) throw failed(failures.join('\n'));
}

/** A namespace's user may not list the nodes, so the scheduler picks one after the other. */
async function pullEverywhere(api: Session, spec: PodSpec, limitMs: number): Promise<Inspection[]> {
  const results = await inspectImages(api, [spec], limitMs);
  while (results.length < idleNodesMax && 'paths' in results.at(-1)!) {
    const matchFields = results.map(({ node }) => ({ key: 'metadata.name', operator: 'NotIn', values: [node!] }));
    const affinity = {
      nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchFields }] } },
    };
    const [next] = await inspectImages(api, [{ ...spec, affinity }], limitMs);
    if (!next?.node) break;
    results.push(next);
  }
  return results;
}
