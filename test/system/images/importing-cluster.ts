/** A real API server whose three nodes run only their blob stores. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { serveImageBlobs } from '../../../src/agent/server/image-blobs.ts';
import { serveImages } from '../../../src/agent/server/images.ts';
import { BlobNodes } from '../../../src/api/imported-images/blob-nodes.ts';
import { reconcileImages } from '../../../src/api/imported-images/replication.ts';
import { Upstreams } from '../../../src/api/upstream/upstream.ts';
import { openApi } from '../../../src/cli/client/api-access.ts';
import { BlobStore, type ImageStore } from '../../../src/images/index.ts';
import { silentLogger as logger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { namespaces, nodes, pods, rbacGroup, roleBindings, serviceAccounts } from '../../../src/machinery/resources/resources.ts';
import { type StatusError, unless } from '../../../src/machinery/values/status.ts';
import { listeningApi } from '../../unit/api/listening.ts';

const architectures = { a: 'amd64', b: 'amd64', c: 'arm64' };

export type ImportingCluster = Awaited<ReturnType<typeof importingCluster>>;

export async function importingCluster() {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-importing-'));
  const closing = new AbortController();
  const { signal } = closing;
  const full = new Set<string>();
  const stores = new Map<string, ImageStore>();
  const agents = { connect: async (name: string) => connect(join(dir, `${name}.sock`)) };
  const world = await listeningApi({ agents });
  const client = world.api.client();

  async function addNode(name: string, architecture: string) {
    const dataDir = join(dir, name);
    mkdirSync(join(dataDir, 'image-blobs'), { recursive: true });
    const blobs = new BlobStore({
      dataDir,
      keepFree: (capacity) => (full.has(name) ? capacity : 0),
      keepInodes: () => 0,
      logger,
    });
    const server = createServer((request, response) => {
      const { pathname, searchParams } = new URL(`http://agent${request.url}`);
      const [, what, action] = pathname.split('/');
      const images = stores.get(name);
      if (what === 'images' && !images) return void response.writeHead(503).end();

      const serving =
        what === 'images'
          ? serveImages({ dataDir, images: images!, onImagesChanged() {} }, request, response, action, searchParams, signal)
          : serveImageBlobs(blobs, request, response, action, searchParams);
      serving.then(
        (result) => result && response.end(JSON.stringify(result)),
        ({ status }: StatusError) => response.destroyed || response.writeHead(status.code).end(JSON.stringify(status)),
      );
    });
    await once(server.listen({ path: `${dataDir}.sock`, signal }), 'listening');

    await client.create(nodes, { metadata: { name } });
    const status = { conditions: [{ type: 'Ready', status: 'True' }], nodeInfo: { architecture } };
    await client.patch(nodes, name, 'merge', { status }, { subresource: 'status' });
  }

  async function userOf(namespace: string, role: string) {
    const name = `${namespace}-${role}`;
    await unless('AlreadyExists', client.create(namespaces, { metadata: { name: namespace } }));
    await unless('AlreadyExists', client.create(serviceAccounts, { metadata: { name: 'default' } }, { namespace }));
    const roleRef = { apiGroup: rbacGroup, kind: 'ClusterRole', name: role };
    await client.create(roleBindings, { metadata: { name }, roleRef, subjects: [{ kind: 'User', name }] }, { namespace });

    const { cert, key } = await world.issuer.issue(`CN=${name}`);
    const cluster = { server: `https://127.0.0.1:${world.port}`, 'certificate-authority-data': btoa(world.issuer.ca) };
    const kubeconfig = {
      contexts: [{ name, context: { cluster: name, user: name, namespace } }],
      clusters: [{ name, cluster }],
      users: [{ name, user: { 'client-certificate-data': btoa(cert), 'client-key-data': btoa(key) } }],
    };
    const api = openApi({ context: name }, { kubeconfig, environment: {} });
    signal.addEventListener('abort', api.close);
    return api;
  }

  for (const [name, architecture] of Object.entries(architectures)) await addNode(name, architecture);
  const blobNodes = new BlobNodes(world.store, new Upstreams({ agents, clock: systemClock, closing: signal }), logger);

  return {
    dir,
    client,
    /** The nodes without free disk space. */
    full,
    /** The image stores that the nodes serve. Without one, a node's image API is unavailable. */
    stores,
    userOf,
    blobFiles: (node: string) => readdirSync(join(dir, node, 'image-blobs')).map((name) => join(dir, node, 'image-blobs', name)),
    /** Serves the API to the agent of node `a`. */
    listenForAgent: (socket: string) =>
      world.api.listenSocket(socket, { name: 'system:node:a', groups: ['system:nodes', 'system:authenticated'] }),
    addPod: (namespace: string, image: string, nodeName = 'a') =>
      client.create(pods, { metadata: { name: 'app' }, spec: { nodeName, containers: [{ name: 'app', image }] } }, { namespace }),
    /** One pass of the leader. */
    reconcile(namespace: string, laterMs = 0) {
      const clock = { ...systemClock, wallMs: () => systemClock.wallMs() + laterMs };
      return reconcileImages({ store: world.store, nodes: blobNodes, clock, logger, namespace, signal });
    },
    async close() {
      closing.abort();
      await world.close();
      rmSync(dir, { recursive: true });
    },
  };
}
