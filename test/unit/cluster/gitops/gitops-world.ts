/** A full cluster whose leader syncs the manifest directories of two nodes and any number of repositories. */

import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { manifestLines } from '../../../../src/cli/nodes/manifests-text.ts';
import type { Cluster } from '../../../../src/cluster/gitops/applying.ts';
import { pruneHandlers } from '../../../../src/cluster/gitops/calls.ts';
import type { Commit } from '../../../../src/cluster/gitops/git/commit.ts';
import { wantedCommit } from '../../../../src/cluster/gitops/git/repositories.ts';
import { clusterOf } from '../../../../src/cluster/gitops/index.ts';
import { ManifestsReconciler } from '../../../../src/cluster/gitops/leader.ts';
import { linuxGitops } from '../../../../src/cluster/gitops/linux/index.ts';
import { filesOf, type Gap } from '../../../../src/cluster/gitops/manifests/files.ts';
import type { Tools } from '../../../../src/cluster/gitops/manifests/source-tree.ts';
import { DirectorySync } from '../../../../src/cluster/gitops/node.ts';
import { pruneReport } from '../../../../src/cluster/gitops/pruning/records.ts';
import { manifestStatus } from '../../../../src/cluster/gitops/report.ts';
import { hashOf } from '../../../../src/cluster/gitops/saved-files.ts';
import type { RepositoryState } from '../../../../src/cluster/gitops/survey.ts';
import { toolsOf } from '../../../../src/cluster/gitops/tools.ts';
import { crashGuardOf } from '../../../../src/cluster/problems/skipped-inputs.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { NodeError } from '../../../../src/lib/node-error.ts';
import { EventRecorder } from '../../../../src/machinery/client/events.ts';
import type { KubeObject } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import type { ManifestsConfig, RepositoryConfig } from '../../../../src/machinery/settings/repositories.ts';
import { ifFound } from '../../../../src/machinery/values/status.ts';
import { memberKey } from '../../../../src/records/cluster-records.ts';
import type { PruneResult } from '../../../../src/rpc/messages/gitops.ts';
import { inlinePacer } from '../../../support/inline-pacer.ts';
import { type WholeCluster, withWholeCluster } from '../../controllers/whole-cluster.ts';
import { noCrashes } from '../problems/skipping.ts';

const { signal } = new AbortController();
export const namespace = 'shop';

export interface Node {
  dir: string;
  isAway?: boolean;
  write(name: string, text: string, ageSeconds?: number): void;
  remove(name: string): void;
  /** Polls the directory; a change takes two polls to count. */
  check(times?: number): Promise<void>;
}

/** A Git server. The leader sees `commit` only when it fetches. */
export interface Remote extends RepositoryConfig {
  commit: Commit;
  fetchError?: string | undefined;
}

export interface World extends WholeCluster {
  nodes: Record<'a' | 'b', Node>;
  settings: Pick<ManifestsConfig, 'undoChanges' | 'directory'>;
  /** Tier 1 has no kustomize, so by default every build fails. test/system/gitops runs the real one. */
  programs: Pick<Tools, 'kustomize'>;
  /** The configured repositories by name. */
  remotes: Map<string, Remote>;
  /** Polls all sources without moving the clock. */
  poll(): Promise<void>;
  /** Polls all sources, and lets the leader reconcile. */
  settle(): Promise<void>;
  /** Replaces the leader. `between` runs while there is none. */
  restart(between?: () => Promise<unknown> | undefined): Promise<void>;
  /** Confirms the list with this id, by default the current one. */
  confirm(id?: string): Promise<PruneResult>;
  /** Action and reason for each dropped object that is not pruned. */
  pending(): Record<string, string>;
  find<T extends KubeObject>(resource: r.Resource<T>, name: string, inNamespace?: string): Promise<T | undefined>;
  /** The names of the ConfigMaps in `namespace`, sorted and separated by spaces. */
  maps(): Promise<string>;
  lines(): string[];
  /** The targets of the leader's removals, from its log. */
  removals: unknown[];
  /** The texts that the leader has parsed, and the names of the objects that it has tried on a copy of the cluster. */
  work: { parsed: string[]; tried: string[] };
}

export function commitOf(files: Record<string, string | Buffer>, gaps: Record<string, Gap> = {}): Commit {
  const contents = new Map(Object.entries(files).map(([path, text]) => [path, Buffer.from(text)]));
  const hash = hashOf(Buffer.from(JSON.stringify([files, gaps])));
  return { branch: 'main', hash, subject: 'Change', files: filesOf(contents, new Map(Object.entries(gaps))) };
}

export const map = (name: string, value = '1', metadata = '') =>
  `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}, namespace: ${namespace}${metadata && `, ${metadata}`}}\ndata:\n  value: "${value}"\n---\n`;

/** One ConfigMap for each word. */
export const maps = (names: string) =>
  names
    .split(' ')
    .map((name) => map(name))
    .join('');

function nodeAt(dir: string, nodeName: string, { store, clock }: WholeCluster): Node {
  mkdirSync(dir);
  const directorySync = new DirectorySync({ fs: linuxGitops(clock).fs, dir, nodeName, store, clock, logger: silentLogger });
  let writes = 0;
  return {
    dir,
    write(name, text, ageSeconds = 0) {
      mkdirSync(dirname(join(dir, name)), { recursive: true });
      writeFileSync(join(dir, name), text);
      // The clock is frozen, but every file needs a distinct mtime.
      const seconds = (clock.wallMs() + ++writes) / 1_000 - ageSeconds;
      utimesSync(join(dir, name), seconds, seconds);
    },
    remove: (name) => rmSync(join(dir, name), { recursive: true }),
    async check(times = 2) {
      for (let time = 0; time < times; time++) await directorySync.sync(signal);
    },
  };
}

export async function withGitOps(run: (world: World) => Promise<void>): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'kontiki-manifests-'));
  try {
    await withWholeCluster((cluster) => runIn(cluster, root, run));
  } finally {
    rmSync(root, { recursive: true });
  }
}

async function runIn(cluster: WholeCluster, root: string, run: (world: World) => Promise<void>): Promise<void> {
  const { store, clock, api, client } = cluster;
  const nodes = { a: nodeAt(join(root, 'a'), 'a', cluster), b: nodeAt(join(root, 'b'), 'b', cluster) };
  const members = Object.keys(nodes).map((nodeName) => ({
    type: 'put' as const,
    key: memberKey(nodeName),
    value: Buffer.from(JSON.stringify({ id: nodeName, nodeName, log: 'held' })),
  }));
  await store.write({ conditions: [], operations: members });
  await client.create(r.namespaces, { metadata: { name: namespace } });
  const settings: World['settings'] = { undoChanges: false, directory: { prune: 'confirm' } };
  const remotes = new Map<string, Remote>();
  let fetched: RepositoryState[] = [];
  let onChange = () => {};
  const fetch = () => {
    fetched = [...remotes].map(([name, remote]): RepositoryState => {
      const { commit, fetchError, prune: mode = 'confirm' } = remote;
      const id = `git/${name}`;
      if (fetchError) return { ...fetched.find((one) => one.id === id), id, mode, fetchError };
      return { id, mode, wanted: wantedCommit(name, remote, commit), fetchedMs: clock.monotonicMs() };
    });
    onChange();
  };
  const warnings: unknown[] = [];
  const removals: unknown[] = [];
  const work: World['work'] = { parsed: [], tried: [] };
  const openSandbox: Cluster['openSandbox'] = async (until) => {
    const copy = await api.openSandbox(until);
    const get = copy.caller.get.bind(copy.caller);
    // Each trial begins by reading its object.
    copy.caller.get = (resource, name, options) => {
      work.tried.push(name);
      return get(resource, name, options);
    };
    return copy;
  };
  const programs: World['programs'] = { kustomize: async () => ({ failure: 'kustomize is not installed' }) };
  const noSandbox = () => Promise.reject(new NodeError('ProgramFailed', 'no sandbox'));
  const startLeader = () => {
    const directorySync = new ManifestsReconciler({
      store,
      cluster: { ...clusterOf({ api, store }), openSandbox },
      tools: (signal) => ({
        ...toolsOf({ ...linuxGitops(clock), sandbox: noSandbox }, client, clock, signal),
        pacer: {
          ...inlinePacer,
          run(parser, request) {
            work.parsed.push(request.text);
            return inlinePacer.run(parser, request);
          },
        },
        kustomize: (build) => programs.kustomize(build),
      }),
      repositories: { states: () => fetched, now: fetch },
      watch: [
        (listener) => {
          onChange = listener;
          return () => {};
        },
      ],
      settings: () => settings,
      crashGuard: crashGuardOf(store, noCrashes),
      events: new EventRecorder({ client, component: 'manifests', clock, logger: silentLogger }),
      clock,
      logger: {
        ...silentLogger,
        info: (fields) => void ('target' in fields && removals.push(fields.target)),
        warn: (fields) => void ('error' in fields && warnings.push(fields.error)),
      },
    });
    directorySync.start();
    return directorySync;
  };
  let directorySync = startLeader();
  const poll = async () => {
    for (const one of Object.values(nodes)) if (!one.isAway) await one.check();
    fetch();
  };
  const world: World = {
    ...cluster,
    ...{ nodes, settings, programs, remotes, removals, work, poll },
    async settle() {
      await poll();
      await clock.advance(25_000);
      if (warnings.length > 0) throw warnings[0];
    },
    async restart(between) {
      await directorySync.stop();
      await between?.();
      directorySync = startLeader();
    },
    async confirm(id = pruneReport(store).id) {
      const response = pruneHandlers(store, clock)['POST /manifests/prune']({ id }, signal);
      let hasResponse = false;
      const end = () => {
        hasResponse = true;
      };
      response.then(end, end);
      await clock.until(() => hasResponse, 'the answer to the confirmation');
      return response;
    },
    pending: () =>
      Object.fromEntries(pruneReport(store).pending.map(({ object, action, reason }) => [object, `${action} ${reason}`])),
    async find(resource, name, inNamespace = namespace) {
      const found = await ifFound(client.get(resource, name, resource.namespaced ? { namespace: inNamespace } : {}));
      return found?.metadata.deletionTimestamp ? undefined : found;
    },
    async maps() {
      const { items } = await client.list(r.configMaps, { namespace });
      const names = items.map(({ metadata }) => metadata.name).filter((name) => name !== 'kube-root-ca.crt');
      return names.sort().join(' ');
    },
    lines: () => manifestLines(manifestStatus(store)),
  };
  try {
    await run(world);
  } finally {
    await directorySync.stop();
  }
}
