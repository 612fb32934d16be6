/**
 * Sends each agent the images that it should keep for the pods of other nodes, with their pull secrets, and records its response in
 * the Node. So agents need no permission to read those pods or Secrets.
 */
import { errorMessage } from '../../lib/errors.ts';
import type { Node, Pod, Secret } from '../../machinery/kinds/types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import {
  prefetchRequestOf,
  type StandbyImage,
  type StandbyReport,
  standbyAnnotation,
  standbyReportOf,
} from '../../machinery/pods/standby-images.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { podsNaming, volumesNaming } from '../../machinery/volumes/by-claim.ts';
import { claimKeysOf } from '../../machinery/volumes/pod-claims.ts';
import { isStandbyFor, replicaHoldersOf } from '../../machinery/volumes/standby-nodes.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { objectController } from '../queue-controller.ts';
import { type PlannedImage, planImages, registryPartOf, reportOf } from './plan.ts';

/** The poll interval while a node fetches. */
const fetchingMs = 2_000;
/** An agent has its list only in memory, so it gets it again at this interval. */
const resyncMs = 30_000;

const holderIndex = 'replica-holder';
const targetIndex = 'prefetch-target';

export function standbyImagesController(context: ControllerContext): Controller {
  const { client, nodes, pods } = context;
  const { keepImages } = context.options;
  const volumes = context.informer(r.persistentVolumes);
  volumes.addIndex(holderIndex, replicaHoldersOf);
  nodes.addIndex(targetIndex, (node) => targetsOf(node));

  const controller = objectController(context, r.nodes, { name: 'standby-images', concurrency: 4, reconcile });
  const { queue } = controller;
  const hostOf = ({ spec }: Pod) => nodes.get(undefined, spec?.nodeName ?? '');
  const volumesOf = (pod: Pod) => claimKeysOf(pod).flatMap((key) => volumesNaming(volumes, key));
  const enqueue = (names: readonly string[]) => {
    for (const name of names) queue.add(name);
  };

  pods.onChange(({ object: pod }) => enqueue([...volumesOf(pod).flatMap(replicaHoldersOf), ...targetsOf(hostOf(pod))]));
  volumes.onChange(({ type, object, previous }) => {
    const [now, before] = [replicaHoldersOf(object), previous ? replicaHoldersOf(previous) : []];
    if (type === 'deleted' || !sameJson(now, before)) enqueue([...now, ...before]);
  });
  nodes.onChange(({ object: node, previous }) => {
    enqueue([...targetsOf(node), ...targetsOf(previous)]);
    const hasChanged =
      !previous || isReady(node) !== isReady(previous) || !sameJson(node.status?.images, previous.status?.images);
    if (hasChanged && hasReport(node)) queue.add(node.metadata.name);
  });

  /** The pods of replicas come first, since a failure gives no notice. */
  function podsFor(target: string): { pod: Pod; host: Node | undefined }[] {
    const ofReplicas = volumes
      .byIndex(holderIndex, target)
      .flatMap(({ spec }) => podsNaming(pods, `${spec?.claimRef?.namespace}/${spec?.claimRef?.name}`));
    const requesters = new Set(nodes.byIndex(targetIndex, target).map(({ metadata }) => metadata.name));
    const requested = requesters.size > 0 ? pods.list().filter(({ spec }) => requesters.has(spec?.nodeName ?? '')) : [];
    return [...ofReplicas, ...requested]
      .map((pod) => ({ pod, host: hostOf(pod) }))
      .filter(({ pod, host }) => isStandbyFor(target, pod, host, volumesOf(pod)));
  }

  async function withSecrets(planned: readonly PlannedImage[], signal: AbortSignal): Promise<StandbyImage[]> {
    const read = new Map<string, Promise<Secret | undefined>>();
    const secretOf = (namespace: string, name: string) =>
      read.getOrInsertComputed(`${namespace}/${name}`, () => ifFound(client.get(r.secrets, name, { namespace, signal })));

    return Promise.all(
      planned.map(async ({ secretNames, ...image }) => {
        const found = await Promise.all(secretNames.map((name) => secretOf(image.namespace, name)));
        // Pods may name secrets that do not exist.
        return { ...image, secrets: found.filter((secret) => secret !== undefined).map(registryPartOf) };
      }),
    );
  }

  async function reconcile(node: Node, signal: AbortSignal): Promise<void> {
    const { name } = node.metadata;
    const planned = planImages(podsFor(name));
    if (!keepImages || (planned.length === 0 && !hasReport(node))) return;

    const before = standbyReportOf(node);
    let report: StandbyReport;
    if (isReady(node)) {
      report = await keepImages({ node: name, images: await withSecrets(planned, signal) }).then(
        (response) => reportOf(planned, response),
        (error: unknown) => reportOf(planned, before, errorMessage(error)),
      );
    } else report = reportOf(planned, before, `node ${name} is not ready`);

    if (!sameJson(report, before) || planned.length === 0) {
      const annotations = { [standbyAnnotation]: planned.length > 0 ? JSON.stringify(report) : null };
      await ifFound(client.patch(r.nodes, name, 'merge', { metadata: { annotations } }, { signal }));
    }
    const isFetching = Object.values(report).some(({ state }) => state === 'pending');
    if (planned.length > 0) queue.addAfter(name, isFetching ? fetchingMs : resyncMs);
  }

  return controller;
}

const targetsOf = (node: Node | undefined) => (node ? [...prefetchRequestOf(node).keys()] : []);

const hasReport = ({ metadata }: Node) => metadata.annotations?.[standbyAnnotation] !== undefined;
