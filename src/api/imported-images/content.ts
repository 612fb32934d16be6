/** Serves imported images to agents. */
import { Readable } from 'node:stream';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Node, Pod } from '../../machinery/kinds/types.ts';
import { isMirrorPod } from '../../machinery/pods/mirror-pods.ts';
import { failure } from '../../machinery/values/status.ts';
import { isStandbyFor } from '../../machinery/volumes/standby-nodes.ts';
import type { StoreReader } from '../../store/types.ts';
import { storedList, storedObject } from '../objects/lookups.ts';
import { blobsUsedBy, findVersion } from './catalog.ts';
import { readCatalog } from './catalog-store.ts';
import type { NamespaceContext } from './context.ts';
import { digestOf, indexOf, manifestOf } from './documents.ts';

/** An index, a manifest or a blob. */
export async function imageContent(context: NamespaceContext, nodeName: string, query: URLSearchParams): Promise<Readable> {
  const { store, nodes, namespace, signal } = context;
  const repository = query.get('repository') ?? '';
  const tagOrDigest = query.get('version') ?? '';
  const catalog = readCatalog(store, namespace);

  // An index reveals no content, and the leader's agent resolves tags for all nodes.
  const version = findVersion(catalog, repository, tagOrDigest);
  if (version) return Readable.from(Buffer.from(indexOf(version.images)));

  if (!needsImagesOf(store, nodeName, namespace))
    throw failure(403, 'Forbidden', `node ${nodeName} runs no pod of namespace ${namespace}`);

  const versions = catalog.versions.filter((one) => one.repository === repository);
  const blob = blobsUsedBy(catalog, versions).find(({ digest }) => digest === tagOrDigest);
  // Only a document that this server has built may be served as a manifest.
  if (blob && query.get('type') === 'blobs') return nodes.read(blob, signal);

  const manifest = versions.flatMap(({ images }) => images.map(manifestOf)).find((text) => digestOf(text) === tagOrDigest);
  if (manifest) return Readable.from(Buffer.from(manifest));
  throw failure(404, 'NotFound', `it was not imported, or was removed: see kontiki image list -n ${namespace}`);
}

/** Whether the node runs a pod of the namespace, or is the standby of one. */
function needsImagesOf(store: StoreReader, nodeName: string, namespace: string): boolean {
  const pods = storedList<Pod>(store, 'core/pods', namespace);
  // A node can create mirror pods in any namespace.
  if (pods.some((pod) => pod.spec?.nodeName === nodeName && !isMirrorPod(pod))) return true;

  const volumes = storedList<PersistentVolume>(store, 'core/persistentvolumes').filter(
    ({ spec }) => spec?.claimRef?.namespace === namespace,
  );
  return pods.some((pod) =>
    isStandbyFor(nodeName, pod, storedObject<Node>(store, 'core/nodes', pod.spec?.nodeName ?? ''), volumes),
  );
}
