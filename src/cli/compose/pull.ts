/** `kontiki compose pull`. Running containers keep their image until `up`. */
import type { Converted } from '../../compose/convert.ts';
import type { PodSpec } from '../../machinery/kinds/types.ts';
import { type AccessOptions, type Api, withApi } from '../client/api-access.ts';
import { commandFailed } from '../terminal/errors.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr } from '../terminal/streams.ts';
import { importedImages } from './build.ts';
import { converted, type Request, timeoutMsOf } from './compose-files.ts';
import { podsOf } from './containers.ts';
import { type Inspection, inspectImages, nodesRunning, specOfService } from './image-inspection.ts';

/** A service that does not run may start on any node. Nodes beyond this number keep the image that they have. */
const idleNodesMax = 16;

export async function pull(request: Request, options: AccessOptions & { timeout: string }): Promise<void> {
  const limitMs = timeoutMsOf(options);
  const found = converted(request);
  await withApi(options, async (api) => pullImages(api, found, await importedImages(api, found), limitMs));
}

/** Throws CliError unless all images that are neither built nor `imported` were pulled. */
export async function pullImages(
  api: Api,
  found: Converted,
  imported: ReadonlyMap<string, string>,
  limitMs: number,
): Promise<void> {
  const pods = await podsOf(api, found.project);
  const failures: string[] = [];
  for (const { service, image, isNamed, pullPolicy, build } of found.images) {
    if (!isNamed || imported.has(service) || ['never', 'build'].includes(pullPolicy)) {
      stderr.write(`${service}: skipped ${image}, which is built or imported\n`);
      continue;
    }

    const spec = specOfService(found, service, 'Always');
    const onNodes = nodesRunning(pods, service).map((nodeName) => ({ ...spec, nodeName }));
    const pulling = onNodes.length > 0 ? inspectImages(api, onNodes, limitMs) : pullEverywhere(api, spec, limitMs);
    const failed = (await withProgress(`pulling ${image}`, pulling)).find((result) => 'failure' in result);
    if (!failed) stderr.write(`${service}: pulled ${image}\n`);
    else if (build) stderr.write(`${service}: ${image} must be built: ${failed.failure}\n`);
    else failures.push(`${service}: cannot pull ${image}: ${failed.failure}`);
  }
  if (failures.length > 0) throw commandFailed(failures.join('\n'));
}

/** A namespace's user may not list the nodes, so the scheduler picks one after the other. */
async function pullEverywhere(api: Api, spec: PodSpec, limitMs: number): Promise<Inspection[]> {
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
