/**
 * The current daemon fully opens what a release has stored: a node's data directory, and a snapshot. Each directory beside this
 * file is a release, named by its commit; its clusters existed only for these tests. freeze/objects.ts writes the files.
 */

import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { defaultNames, defaultsOf, pendingBeside } from '../../../src/cluster/defaults/names.ts';
import { pathsOf } from '../../../src/config/paths.ts';
import { versionIn } from '../../../src/lib/version.ts';
import type { KubeObject, Node } from '../../../src/machinery/kinds/types.ts';
import { SoloNode } from '../../support/solo-node.ts';
import { test } from '../../support/uvu.ts';

const here = import.meta.dirname;
const releases = readdirSync(here).filter((name) => existsSync(join(here, name, 'data.tar.zst')));

/** Controllers recreate or change these whenever a daemon starts. */
const kept = new Set(
  `APIService ComponentStatus ControllerRevision Endpoints EndpointSlice Event FlowSchema IPAddress Node Pod
   PriorityLevelConfiguration ReplicaSet`.split(/\s+/),
);
/** Every write changes them. */
const bookkeeping = new Set(['resourceVersion', 'generation', 'managedFields']);

/** Where `found` differs from `wanted`; newer fields are allowed. */
function* differences(wanted: unknown, found: unknown, path: string): Generator<string> {
  if (typeof wanted !== 'object' || wanted === null) {
    if (wanted !== found) yield `${path}: ${JSON.stringify(wanted)} is now ${JSON.stringify(found)}`;
    return;
  }
  const now = (found ?? {}) as Record<string, unknown>;
  if (Array.isArray(wanted) && (!Array.isArray(found) || found.length !== wanted.length)) yield `${path}: has another length`;
  for (const [key, value] of Object.entries(wanted)) {
    if (path.endsWith('.metadata') && bookkeeping.has(key)) continue;
    yield* differences(value, now[key], `${path}.${key}`);
  }
}

/** The type as kubectl names it, with group and version. */
function typeOf({ apiVersion = '', kind = '' }: KubeObject): string {
  const [version, group] = apiVersion.split('/').reverse();
  return group ? `${kind}.${version}.${group}` : kind;
}

async function demandAll(node: SoloNode, release: string): Promise<void> {
  const { items } = JSON.parse(gunzipSync(readFileSync(join(here, release, 'expected.json.gz'))).toString()) as {
    items: KubeObject[];
  };
  const wanted = items.filter(({ kind }) => !kept.has(kind ?? ''));
  assert.ok(wanted.length > 100);
  const types = [...new Set(wanted.map(typeOf))].join(',');
  const response = JSON.parse(await node.kubectl('get', types, '-A', '-o', 'json')) as { items: KubeObject[] };
  // Some are expected in several versions.
  const keyOf = ({ apiVersion, metadata }: KubeObject) => `${apiVersion} ${metadata.uid}`;
  const found = new Map(response.items.map((object) => [keyOf(object), object]));
  const problems = wanted.flatMap(({ status: _status, ...object }: KubeObject & { status?: unknown }) => {
    const { namespace = '', name } = object.metadata;
    return [...differences(object, found.get(keyOf(object)), `${object.kind} ${namespace}/${name}`)].slice(0, 3);
  });
  assert.equal(problems, []);

  const { status } = items.find(({ kind }) => kind === 'Node') as Node;
  const pending = pendingBeside(defaultsOf(versionIn(status?.nodeInfo?.kubeletVersion) ?? '0.1.0'));
  const reported = await callDaemon(pathsOf(node.dataDir).controlSocket, 'GET /problems');
  const { cause = '' } = reported.items.find(({ name }) => name === 'DefaultsAdopted') ?? {};
  assert.equal(
    defaultNames.filter((name) => cause.includes(name)),
    pending,
  );

  const token = readFileSync(join(here, release, 'token'), 'utf8').trim();
  const who = [
    '--kubeconfig=/dev/null',
    `--server=${node.server}`,
    '--insecure-skip-tls-verify',
    `--token=${token}`,
    'auth',
    'whoami',
  ];
  assert.match(await node.kubectl(...who), /system:serviceaccount:shop:robot/);
}

for (const release of releases) {
  test(`the data directory of ${release} is opened whole`, async () => {
    const node = new SoloNode('kontiki');
    try {
      execFileSync('tar', ['-C', node.dir, '--zstd', '-xf', join(here, release, 'data.tar.zst')]);
      const hasHistory = existsSync(join(node.dataDir, 'past'));
      await node.start();
      await demandAll(node, release);
      if (!hasHistory) return;
      const { stdout } = await node.kontiki('history', 'deploy/web', '-n', 'shop');
      assert.match(stdout, /created by kubernetes-admin with kubectl/);
    } finally {
      await node.close();
    }
  });

  test(`a snapshot of ${release} is restored whole`, async () => {
    const node = new SoloNode('kontiki');
    try {
      const old = join(node.dir, 'old');
      mkdirSync(old);
      execFileSync('tar', ['-C', old, '--zstd', '-xf', join(here, release, 'data.tar.zst')]);
      const key = join(node.dir, 'cluster.key');
      copyFileSync(join(old, 'data', 'cluster.key'), key);
      const words = ['backup', 'restore', join(here, release, 'snapshot.kontiki'), '--cluster-key', key, '--yes'];
      const { code, stderr } = await node.kontiki(...words);
      assert.is(code, 0, stderr);
      await node.start();
      await demandAll(node, release);
    } finally {
      await node.close();
    }
  });
}

test.run();
