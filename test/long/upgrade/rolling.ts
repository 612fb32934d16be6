/**
 * Upgrades the previous release's daemons to the current build one by one and rolls them back, while clients write and pods
 * call each other. After each direction, every pod is replaced.
 */

import { copyFileSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import type { LabPeer } from '../../../src/local-cluster/state/state.ts';
import { configMaps, pods } from '../../../src/machinery/resources/resources.ts';
import { execute, Lab } from '../../support/lab.ts';
import { unpackPreviousRelease } from '../../support/programs.ts';
import { Writers } from './writers.ts';

const writersCount = 6;
/** A busy host may take this long to start a daemon or a pod. */
const timeoutMs = 300_000;
const inNamespace = { namespace: 'default' };

export interface Rolled {
  writes: number;
  podRequests: number;
  /** The messages of retry-later responses. */
  postponed: string[];
}

/** A daemon that stops must finish its requests instead. */
const stops = 'the server is shutting down';

/**
 * Throws AssertionError when a request or a container is lost. The daemons' logs are then kept; an error line names their
 * directory.
 */
export async function rollOver(): Promise<Rolled> {
  const lab = new Lab();
  const old = unpackPreviousRelease(join(lab.dir, 'release'));
  try {
    await run(old, 'dev', 'up', '--no-ports', '--nodes', '4', '--dir', lab.dir);

    const [workers, voters] = await byRole(lab);
    await importImage(lab);
    await lab.ok(['create', 'service', 'clusterip', 'web', '--tcp=80:8080']);
    let before = await startPods(lab);
    let podRequests = 0;
    const replacePods = async () => {
      assert.equal(await containers(lab), before, 'no container was replaced or restarted');
      podRequests += await countRequests(lab);
      await lab.ok(['delete', 'pods', '--all', '--grace-period=1']);
      before = await startPods(lab);
    };

    const writers = new Writers(lab.state, voters, writersCount);
    const [first, second] = voters as [LabPeer, LabPeer];
    const [worker] = workers as [LabPeer];
    const replace = async ({ name }: LabPeer, from: string, to: string) => {
      const peer = Number(name.replace('peer-', ''));
      await run(from, 'dev', 'stop', String(peer), '--dir', lab.dir);
      await run(to, 'dev', 'start', String(peer), '--dir', lab.dir);
      const serves = async () => ((await lab.kubectl(['get', '--raw', '/readyz'], { peer })).code === 0 ? true : undefined);
      await lab.eventually(`peer ${peer} serves`, serves, timeoutMs);
    };
    try {
      for (const peer of [...voters, ...workers]) {
        await replace(peer, old, './kontiki');
        // Nodes of both releases forward pod ports to each other.
        if (peer !== first) continue;
        for (const [from, to] of [
          [first, second],
          [second, first],
          [worker, first],
        ] as const)
          await readThrough(lab, from, to);
      }
      // A worker serves before it has published its version.
      await lab.eventually('one version on all nodes', async () => {
        const status = await run('./kontiki', 'upgrade', 'status', '-o', 'json', '--config', first.configFile);
        return JSON.parse(status).versions.length === 1 || undefined;
      });

      await replacePods();

      for (const peer of [...voters, ...workers]) await replace(peer, './kontiki', old);
      await replacePods();
    } finally {
      await writers.end();
    }
    assert.equal(writers.lost, []);
    assert.not(writers.postponed.includes(stops), stops);
    const client = lab.client();
    const stored = new Set((await client.list(configMaps, inNamespace)).items.map(({ metadata }) => metadata.name));
    client.close();
    assert.equal(
      writers.made.filter((name) => !stored.has(name)),
      [],
    );
    return { writes: writers.made.length, podRequests, postponed: writers.postponed };
  } catch (error) {
    console.error(`the daemons' logs are in ${keepLogs(lab)}`);
    throw error;
  } finally {
    await lab.down();
  }
}

/** The workers, and the voters. */
async function byRole(lab: Lab): Promise<[LabPeer[], LabPeer[]]> {
  const clients = (await lab.status()).filter(({ role }) => role === 'client').map(({ name }) => name);
  const isWorker = ({ name }: LabPeer) => clients.includes(name);
  return [lab.state.peers.filter(isWorker), lab.state.peers.filter((peer) => !isWorker(peer))];
}

/** Reads a file from a node's pod through a port that another node forwards. */
async function readThrough(lab: Lab, requested: LabPeer, holder: LabPeer): Promise<void> {
  const words = [`--server=https://127.0.0.1:${requested.localPort}`, 'port-forward', `pod/on-${holder.name}`, ':8080'];
  const forward = lab.start(words);
  const port = /127\.0\.0\.1:(\d+) ->/.exec(await forward.until('-> 8080'))?.[1];
  const response = await fetch(`http://127.0.0.1:${port}/bin/busybox`, { signal: AbortSignal.timeout(timeoutMs) });
  const { byteLength } = await response.arrayBuffer();
  await forward.end();
  assert.is(byteLength, Number(response.headers.get('content-length')), `${requested.name} forwards a port of ${holder.name}`);
  assert.ok(response.ok && byteLength > 500_000);
}

export function keepLogs(lab: Lab): string {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-upgrade-'));
  for (const { name, logFile } of lab.state.peers) copyFileSync(logFile, join(dir, `${name}.log`));
  return dir;
}

export async function run(command: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await execute(command, words, { timeoutMs });
  if (code !== 0) throw new Error(`${command} ${words.join(' ')}: ${stderr}${stdout}`);
  return stdout;
}

async function importImage(lab: Lab): Promise<void> {
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, busyboxImage('busybox:1'));
  await lab.kontiki('dev', 'image', 'import', archive);
}

/** Serves, and from the file's creation on calls the Service by its name. Prints the outcome of each request. */
const script = `httpd -p 8080 -h /
  until [ -e /tmp/go ]; do sleep 0.2; done
  while sleep 0.5; do busybox timeout 60 wget -q -O /dev/null http://web/etc/group 2>&1 && echo ok || echo failed at $(date); done`;

/** Starts one pod on each node. */
async function startPods(lab: Lab): Promise<string[]> {
  const names = lab.state.peers.map(({ name }) => name);
  for (const name of names) {
    const readinessProbe = { tcpSocket: { port: 8080 }, periodSeconds: 2, timeoutSeconds: 30 };
    const containers = [{ name: 'main', image: 'busybox:1', command: ['sh', '-c', script], readinessProbe }];
    const pod = { metadata: { name: `on-${name}`, labels: { app: 'web' } }, spec: { nodeName: name, containers } };
    await lab.request((client) => client.create(pods, pod, inNamespace));
  }
  await lab.ok(['wait', '--for=condition=Ready', 'pod', '--all', `--timeout=${timeoutMs / 1000}s`], { timeoutMs });

  // By then the node has forgotten the pods before these.
  const reachAll = `for n in $(seq 20); do busybox timeout 5 wget -q -O /dev/null http://web/etc/group; done; touch /tmp/go`;
  for (const name of names)
    await lab.eventually(`the Service on ${name}`, () => lab.ok(['exec', `on-${name}`, '--', 'sh', '-ec', reachAll]));
  return containers(lab);
}

/** Throws AssertionError if one has failed. */
async function countRequests(lab: Lab): Promise<number> {
  let count = 0;
  for (const { name } of lab.state.peers) {
    const lines = (await lab.ok(['logs', `on-${name}`])).trim().split('\n');
    assert.equal([...new Set(lines)], ['ok'], `the requests from ${name}`);
    count += lines.length;
  }
  return count;
}

async function containers(lab: Lab): Promise<string[]> {
  const columns =
    '{range .items[*]}{.metadata.name} {.status.containerStatuses[0].containerID} {.status.containerStatuses[0].restartCount}{"\\n"}{end}';
  const output = await lab.ok(['get', 'pods', '-l', 'app', '-o', `jsonpath=${columns}`]);
  const lines = output.trim().split('\n');
  assert.is(lines.length, 4);
  return lines;
}
