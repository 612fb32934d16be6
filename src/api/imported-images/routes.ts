/** The paths for imported images. Every user reaches `importPaths`, so their handlers authorize each request. */

import { type ImageVersion, importedImagesResource, importPaths } from '../../machinery/pods/imported-images.ts';
import { type NamedImage, namedImagePath } from '../../machinery/pods/tag-digests.ts';
import { failure } from '../../machinery/values/status.ts';
import { type Authorizer, accessRefusal, nodeNameOf, requireAccess } from '../requests/authorization.ts';
import type { GetHandler, OwnPath, OwnPaths, PostHandler } from '../requests/types.ts';
import type { User } from '../requests/user.ts';
import { namespacesWithImages, namespaceUidOf, readCatalog } from './catalog-store.ts';
import { imageContent } from './content.ts';
import type { ImagesContext, NamespaceContext } from './context.ts';
import { allImagesOf } from './former-images.ts';
import { checked } from './inputs.ts';
import { describeVersions } from './listing.ts';
import { isImageNamed } from './named-images.ts';
import { pruneBuilds, pruneImages, removeImage } from './removals.ts';
import { beginImport, commitImport, receiveChunk } from './uploads.ts';

type Action = (context: NamespaceContext, body: unknown, query: URLSearchParams, user: User) => Promise<object>;

export function importedImageRoutes(context: ImagesContext, authorizer: Authorizer): OwnPaths {
  const { store, nodes } = context;
  const namespaceIn = (query: URLSearchParams) => checked('namespace', query.get('namespace'));
  const authorize = (user: User, verb: string, namespace: string | undefined) =>
    requireAccess(authorizer, { ...importedImagesResource, user, verb, namespace });
  const mayDeleteEverywhere = (user: User) => !accessRefusal(authorizer, { ...importedImagesResource, user, verb: 'delete' });

  const post =
    (verb: string, action: Action): PostHandler =>
    async (body, signal, { user, exchange: { query } }) => {
      const namespace = namespaceIn(query);
      authorize(user, verb, namespace);
      await store.barrier(signal);
      return action({ ...context, namespace, signal }, body, query, user);
    };

  const list: GetHandler = async (user, query, signal) => {
    const only = query.has('namespace') ? namespaceIn(query) : undefined;
    authorize(user, 'list', only);
    await store.barrier(signal);

    const versions: ImageVersion[] = [];
    for (const namespace of namespacesWithImages(store).filter((name) => only === undefined || name === only)) {
      const catalog = readCatalog(store, namespace);
      // Former images are those of a deleted namespace. Only a cluster-wide permission lists all namespaces, or a deleted one.
      const showsFormer = only === undefined || namespaceUidOf(store, namespace) === undefined;
      for (const images of showsFormer ? allImagesOf(catalog) : [catalog])
        versions.push(...describeVersions(store, namespace, images, await nodes.inventories(images.blobs, signal)));
    }
    return versions;
  };

  const platforms: GetHandler = async (user, query) => {
    authorize(user, 'create', namespaceIn(query));
    const architectures = nodes.all().flatMap(({ status }) => status?.nodeInfo?.architecture || []);
    return [...new Set(architectures)].sort().map((architecture) => `linux/${architecture}`);
  };

  const content: GetHandler = async (user, query, signal) => {
    const nodeName = nodeNameOf(user);
    if (nodeName === undefined) throw failure(403, 'Forbidden', 'only nodes may read imported images');
    await store.barrier(signal);
    return imageContent({ ...context, namespace: namespaceIn(query), signal }, nodeName, query);
  };

  // Only agents reach this path (`agentPaths`).
  const named: GetHandler = async (_user, query, signal): Promise<NamedImage> => {
    await store.barrier(signal);
    return { isNamed: isImageNamed(store, query.getAll('image'), query.get('only') ?? undefined) };
  };

  return new Map<string, OwnPath>([
    [namedImagePath, { get: named }],
    [importPaths.list, { get: list }],
    [importPaths.platforms, { get: platforms }],
    [importPaths.content, { get: content }],
    [importPaths.begin, { post: post('create', beginImport) }],
    [
      importPaths.chunk,
      { takesBytes: true, post: post('create', (scope, body, query) => receiveChunk(scope, query, body as Buffer)) },
    ],
    [importPaths.commit, { post: post('create', commitImport) }],
    [importPaths.remove, { post: post('delete', (scope, _body, query) => removeImage(scope, query)) }],
    [
      importPaths.prune,
      { post: post('delete', (scope, _body, query, user) => pruneImages(scope, query, mayDeleteEverywhere(user))) },
    ],
    [importPaths.pruneBuilds, { post: post('delete', pruneBuilds) }],
  ]);
}
