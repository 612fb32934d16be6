/** Decides which image metadata `up` uses for each service, from the inspection and the running workload. */

import { isDeepStrictEqual } from 'node:util';
import type { Converted } from '../../compose/convert.ts';
import type { ImageFacts } from '../../compose/sections/scope.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { anonymousVolumesAnnotation } from '../../machinery/pods/anonymous-volumes.ts';
import { composeOptionsOf } from '../../machinery/pods/compose-options.ts';
import type { Healthcheck } from '../../machinery/pods/image-inspection.ts';
import { containersIn, podsOf } from '../project/containers.ts';
import { type Inspection, inspectImages, nodesRunning, removeExpiredInspections } from '../project/image-inspection.ts';
import { labelled, serviceOf, templateOf, workloadKinds } from '../project/project-objects.ts';
import { failed, type Session } from '../session.ts';
import { anonymousPaths, isUninspected, replacementRefusal, unreadText } from './data-in-containers.ts';

export interface ServiceFacts {
  /** The workload that the files give without knowledge of the image, with only this service's container. */
  wanted: KubeObject;
  inspection: Inspection;
  present?: KubeObject | undefined;
  /** Only if `up` has deployed `present` without inspecting its image, or has not deployed it. */
  uninspected?: { isForced: boolean; isRunning: boolean } | undefined;
}

type Decision = { volumes: ImageFacts; warning?: string } | { refusal: string };

export interface VolumePlan {
  imageFacts: Map<string, ImageFacts>;
  inspections: Map<string, Inspection>;
  warnings: string[];
}

const containerOf = (workload: KubeObject) => templateOf(workload)?.spec?.containers[0];
const imageOf = (workload: KubeObject) => containerOf(workload)?.image;

export function decide({ wanted, inspection, present, uninspected }: ServiceFacts): Decision {
  const refusal = present && uninspected && replacementRefusal({ wanted, inspection, present, ...uninspected });
  if (refusal) return { refusal };
  if ('paths' in inspection) return { volumes: { ...inspection, isComplete: true } };
  const unread = unreadText(wanted, inspection.failure);
  // A misspelt image must not stop a service that runs.
  if (present && imageOf(present) !== imageOf(wanted)) return { refusal: unread };
  const paths = present && anonymousPaths(present);
  const healthcheck = present && !containerOf(wanted)?.readinessProbe && healthcheckIn(present);
  const known = { paths: paths ?? [], ...(healthcheck && { healthcheck }) };
  const warning = `${unread}; the service gets a PVC in case the image has a VOLUME`;
  if (present && !uninspected && !paths && mountsMatch(present, wanted))
    return { volumes: { ...known, isComplete: true }, warning: `${unread}; the service still has no PVC` };
  return { volumes: { ...known, isComplete: false }, warning };
}

/** The `HEALTHCHECK` that gives its present probe. Without it, a broken version would count as healthy. */
function healthcheckIn(workload: KubeObject): Healthcheck | undefined {
  const { exec, periodSeconds = 10, timeoutSeconds = 1, failureThreshold = 3 } = containerOf(workload)?.readinessProbe ?? {};
  if (!exec?.command) return undefined;

  const test = ['CMD', ...exec.command.map((word) => word.replaceAll('$$', '$'))];
  return { test, intervalMs: periodSeconds * 1000, timeoutMs: timeoutSeconds * 1000, retries: failureThreshold };
}

/** A mount that has left the file may have covered a `VOLUME`. */
function mountsMatch(present: KubeObject, wanted: KubeObject): boolean {
  const pathsOf = (workload: KubeObject) => containerOf(workload)?.volumeMounts?.map(({ mountPath }) => mountPath);
  return isDeepStrictEqual(pathsOf(present), pathsOf(wanted));
}

/** The workload as each of its services sees it: with only that one's container and anonymous volumes. Keyed by service. */
function viewsOf(workload: KubeObject): [string, KubeObject][] {
  const { metadata = {}, spec } = templateOf(workload) ?? {};
  return (spec?.containers ?? []).map((container) => {
    const { [anonymousVolumesAnnotation]: main, ...others } = metadata.annotations ?? {};
    const options = composeOptionsOf({ metadata: { name: container.name, annotations: others } }, container.name);
    const holder = container.name === serviceOf(workload) ? main : options.anonymousVolumes;
    const annotations = { ...(holder && { [anonymousVolumesAnnotation]: holder }) };
    return [
      container.name,
      { ...workload, spec: { template: { metadata: { ...metadata, annotations }, spec: { ...spec, containers: [container] } } } },
    ];
  });
}

/**
 * `offline` is the conversion without knowledge of images, `forced` the services of `--force-recreate`. EngineError when a service
 * must not be changed. Changes nothing of the project.
 */
export async function planVolumes(
  api: Session,
  offline: Converted,
  forced: readonly string[],
  limitMs: number,
): Promise<VolumePlan> {
  await removeExpiredInspections(api);
  const deployed = (await labelled(api, offline.project, workloadKinds)).map(({ object }) => object);
  const services = offline.objects.flatMap(viewsOf);
  const pods = await podsOf(api, offline.project);
  const specs = services.map(([name, workload]) => {
    // Only the node that runs a container can tell whether its tag has moved.
    const [nodeName] = nodesRunning(pods, name, imageOf(workload));
    return { ...templateOf(workload)!.spec!, ...(nodeName && { nodeName }) };
  });
  const inspections = await inspectImages(api, specs, limitMs);
  const plan: VolumePlan = { imageFacts: new Map(), inspections: new Map(), warnings: [] };
  const refusals: string[] = [];
  for (const [index, [name, wanted]] of services.entries()) {
    const workload = deployed.find((object) => new Map(viewsOf(object)).has(name));
    const present = workload && new Map(viewsOf(workload)).get(name);
    const isRunning = pods.some(
      (pod) => serviceOf(pod) === workload?.metadata.name && containersIn(pod).some(({ status }) => status?.state?.running),
    );
    const uninspected = workload && isUninspected(workload) ? { isForced: forced.includes(name), isRunning } : undefined;
    const decision = decide({ wanted, inspection: inspections[index]!, present, uninspected });
    plan.inspections.set(name, inspections[index]!);
    if ('refusal' in decision) refusals.push(`${name}: ${decision.refusal}`);
    else {
      plan.imageFacts.set(name, decision.volumes);
      if (decision.warning) plan.warnings.push(`${name}: ${decision.warning}`);
    }
  }
  if (refusals.length > 0) throw failed(`nothing was changed:\n${refusals.join('\n')}`);
  return plan;
}
