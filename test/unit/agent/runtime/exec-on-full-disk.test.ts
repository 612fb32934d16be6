/** Exec in containers whose directory is not writable, as on a full disk. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import * as assert from 'uvu/assert';
import type { ContainerRun, PodPaths } from '../../../../src/agent/pod-facts/record.ts';
import { PodProbes, type ProbeParts } from '../../../../src/agent/pods/probes/probes.ts';
import type { ContainerRuntime } from '../../../../src/agent/runtime/container-runtime.ts';
import { execIn } from '../../../../src/agent/runtime/exec.ts';
import type { PodRuntime } from '../../../../src/agent/runtime/types.ts';
import { serveExec } from '../../../../src/agent/server/exec.ts';
import { FrameSocket } from '../../../../src/agent/server/frame-socket.ts';
import type { Executor } from '../../../../src/host/executor.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { Container, Pod } from '../../../../src/machinery/kinds/types.ts';
import { channels, FrameDecoder } from '../../../../src/protocols/streams/stream-frames.ts';
import { test } from '../../../support/uvu.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-exec-'));
test.after(() => rmSync(dir, { recursive: true }));

const commands = { commandFor: async () => ({ command: 'true', args: [] }) };
const executor = { run: async () => ({ exitCode: 0, stdout: '', stderr: '' }) } as unknown as Executor;
const exec: PodRuntime['exec'] = (...command) => execIn(commands, executor, ...command);
const runtime = { ...commands, exec } as unknown as ContainerRuntime;

test('exec probes resume when there is free space again', async () => {
  const bundle = join(dir, 'probed');
  const freeSpace = () => {
    mkdirSync(bundle, { recursive: true });
    writeFileSync(join(bundle, 'config.json'), '{"process":{"env":[]}}');
  };
  const changed = Promise.withResolvers<void>();
  const parts = {
    ...{ clock: systemClock, logger: { ...silentLogger, error: () => changed.resolve() }, runtime },
    events: { record: freeSpace },
    executor,
  } as unknown as ProbeParts;
  const probes = new PodProbes({
    ...{ parts, paths: { bundle: () => bundle } as unknown as PodPaths, address: () => undefined },
    ...{ onChange: changed.resolve, onUnhealthy: () => undefined },
  });
  const container = { name: 'c', readinessProbe: { exec: { command: ['x'] }, periodSeconds: 0 } } as Container;
  const pod = { metadata: { name: 'p' }, spec: { containers: [] } } as unknown as Pod;
  probes.begin(pod, container, { startedAtMs: 0, attempt: 0 } as ContainerRun, { adopted: false });
  await changed.promise;
  assert.ok(probes.ready('c'));
  probes.stopAll();
});

test('kubectl exec reports why its command cannot run', async () => {
  const decoder = new FrameDecoder();
  const output: string[] = [];
  const client = new Duplex({
    read() {},
    write(chunk: Buffer, _encoding, done) {
      for (const { channel, payload } of decoder.push(chunk)) if (channel === channels.error) output.push(String(payload));
      done();
    },
  });
  const target = { id: 'i', bundle: join(dir, 'none') };
  const request = { target, argv: ['ls'], stdin: false, stdout: true, stderr: true, tty: false };
  await serveExec({ runtime }, request, new FrameSocket(client), Buffer.alloc(0));
  assert.match(JSON.parse(output[0] ?? '{}').message, /^ENOENT/);
});

test.run();
