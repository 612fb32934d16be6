/** Starts Kontiki or containerd in the working directory, with their defaults. Each has then run one container. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { promisify } from 'node:util';
import { busyboxImage, writeImageArchive } from '../../scripts/image-archive.ts';
import { calls, pathOf } from '../../src/agent/cri/calls.ts';
import { createHttpClient, type HttpClient } from '../../src/machinery/client/http-client.ts';
import { conditionOf } from '../../src/machinery/objects/conditions.ts';
import { configMaps, nodes, pods } from '../../src/machinery/resources/resources.ts';
import { call } from '../../src/protocols/grpc/client.ts';
import { launch, prepareKontiki } from '../one-node/contestants.ts';
import { image as busybox } from '../one-node/pods.ts';
import { inDefault, until, watchUntil } from '../one-node/waiting.ts';

export interface Runtime {
  /** Pulls the image, and resolves when a container of it runs. */
  run(name: string, image: string): Promise<void>;
  client?: HttpClient;
}

function busyboxArchive(): string {
  writeImageArchive('busybox.tar', busyboxImage(busybox, { cmd: ['sleep', '9999'] }));
  return resolve('busybox.tar');
}

export async function runPod(client: HttpClient, name: string, container: { image: string }): Promise<void> {
  const { done } = await watchUntil(client, pods, (_, pod) => pod.metadata.name === name && pod.status?.phase === 'Running');
  const spec = { terminationGracePeriodSeconds: 0, containers: [{ name: 'main', ...container }] };
  await client.create(pods, { metadata: { name }, spec }, inDefault);
  await done;
}

export async function startKontiki(launcher: string): Promise<Runtime> {
  const node = prepareKontiki(launcher);
  const client = createHttpClient(await node.start());
  await until(async () => conditionOf(await client.get(nodes, 'solo'), 'Ready')?.status === 'True');
  await until(() => client.get(configMaps, 'kube-root-ca.crt', inDefault));

  node.importImage(busyboxArchive());
  await runPod(client, 'first', { image: busybox });
  return { client, run: (name, image) => runPod(client, name, { image }) };
}

/** It pulls through CRI, as for the kubelet. Its containers have no pod sandbox and no network. */
export async function startContainerd(): Promise<Runtime> {
  const disabled = ['io.containerd.internal.v1.opt', 'io.containerd.snapshotter.v1.aufs'];
  writeFileSync('containerd.toml', `version = 2\ndisabled_plugins = ${JSON.stringify(disabled)}\n`);
  const socket = resolve('containerd.sock');
  launch('containerd', `--config containerd.toml --root ${resolve('data')} --address ${socket}`);

  const ctr = (...words: string[]) => promisify(execFile)('ctr', [`--address=${socket}`, '--namespace=k8s.io', ...words]);
  const start = (name: string, image: string) =>
    ctr('run', '--detach', '--null-io', `--cgroup=/${basename(process.cwd())}/${name}`, image, name);
  const pull = (image: string) =>
    call(socket, pathOf('PullImage'), calls.PullImage, { image: { image } }, { timeoutMs: 300_000 });

  await until(() => ctr('version'));
  await ctr('images', 'import', busyboxArchive());
  await start('first', busybox);

  return {
    async run(name, image) {
      // The kubelet also tries again, though only after its back-off.
      await until(() => pull(image));
      await start(name, image);
    },
  };
}
