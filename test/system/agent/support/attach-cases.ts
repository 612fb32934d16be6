/** What attach must do with every container runtime. */
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { podPaths } from '../../../../src/agent/pod-facts/record.ts';
import type { Container, Pod } from '../../../../src/machinery/kinds/types.ts';
import { awaitsAttachReason, composeOptionsAnnotation } from '../../../../src/machinery/pods/compose-options.ts';
import { getText, Session } from './agent-client.ts';
import { type AgentLab, image, until } from './agent-lab.ts';

/** Starts a pod whose script has an open input. */
export async function startScript(lab: AgentLab, name: string, script: string, more: Partial<Container> = {}): Promise<Pod> {
  const container = { name: 'main', image, command: ['sh', '-c', script], stdin: true, ...more };
  await lab.createPod(name, { restartPolicy: 'Never', containers: [container] });
  return lab.running(name);
}

export const attach = (lab: AgentLab, pod: string, flags = 'stdin=true&stdout=true&stderr=true'): Promise<Session> =>
  Session.open(lab.options.agentSocket, `/attach/default/${pod}/main?${flags}`);

export async function exitCodeOf(lab: AgentLab, pod: string): Promise<number | undefined> {
  const { status } = await lab.podUntil(pod, 'its end', ({ phase }) => phase === 'Succeeded' || phase === 'Failed');
  return status?.containerStatuses?.[0]?.state?.terminated?.exitCode;
}

/** Attaches a client that sends a line and reads nothing. Resolves when the container's output has stalled. */
export async function stuckClient(lab: AgentLab, { metadata }: Pod): Promise<Session> {
  const session = await attach(lab, metadata.name);
  session.pause();
  session.input('go\n');

  const sizes: number[] = [];
  await until('the output to stall', () => {
    sizes.unshift(statSync(podPaths(lab.dataDir, metadata.uid!).log('main', 0)).size);
    return sizes[0]! > 200_000 && sizes[0] === sizes[5];
  });
  return session;
}

/** As in `kubectl run -i`. */
const inputOnce = { stdinOnce: true };
const longLines = `busybox yes ${'x'.repeat(999)}`;

export const attachCases: Record<string, (lab: AgentLab) => Promise<void>> = {
  async 'a slow reader slows the container, and gets every byte of both outputs'(lab) {
    const script = 'read go; head -c 24000000 /dev/urandom | busybox tee /tmp/sent; busybox md5sum </tmp/sent >&2; read done';
    const session = await stuckClient(lab, await startScript(lab, 'dump', script));
    assert.ok(Number(await lab.shell('dump', 'wc -c </tmp/sent')) < 24_000_000);

    session.resume();
    // The checksum can overtake the data, and containerd 1.6.20 drops what it has not read when a container exits.
    await until('both outputs', () => session.stderr.endsWith('\n') && session.stdoutBytes.length >= 24_000_000);
    session.input('done\n');
    assert.is((await session.ended).status, 'Success');
    assert.is(session.stderr, `${createHash('md5').update(session.stdoutBytes).digest('hex')}  -\n`);
  },

  async 'a stuck reader does not hide the exit, and later gets all that was written'(lab) {
    const variants = [
      ['once', 'stdout', inputOnce],
      ['open', 'stdout', {}],
      ['errors', 'stderr', {}],
    ] as const;
    for (const [name, output, input] of variants) {
      const script = `read go; ${longLines} >/dev/${output} & until test -e /tmp/stop; do sleep 0.1; done; exit 3`;
      const session = await stuckClient(lab, await startScript(lab, name, script, input));
      // The exit may end this command, too.
      await Session.open(lab.options.agentSocket, `/exec/default/${name}/main?command=touch&command=/tmp/stop&stdout=true`);
      assert.is(await exitCodeOf(lab, name), 3);

      session.resume();
      assert.is((await session.ended).status, 'Success');
      const { text } = await getText(lab.options.agentSocket, `/logs/default/${name}/main`);
      assert.ok(session[output].endsWith(text), `${name}: ${session[output].length} bytes, and ${text.length} in the log`);
    }
  },

  async 'a stuck reader does not block a graceful stop, and fails if it has missed output'(lab) {
    const script = `trap 'kill $!; head -c 40000000 /dev/zero; exit 4' TERM; read go; ${longLines} & wait`;
    const session = await stuckClient(lab, await startScript(lab, 'stopped', script));
    await lab.deletePod('stopped', 3_600);
    await until(
      'the end of the pod',
      async () => (await getText(lab.options.agentSocket, '/logs/default/stopped/main?tailLines=0')).code === 404,
    );

    session.resume();
    assert.is((await session.ended).status, 'Failure');
  },

  async 'a stuck reader that leaves frees the container, and ends its input'(lab) {
    const script = 'read go; head -c 30000000 /dev/zero; cat; exit 5';
    const session = await stuckClient(lab, await startScript(lab, 'left', script, inputOnce));
    session.hangUp();
    assert.is(await exitCodeOf(lab, 'left'), 5);
  },

  async 'readers without input leave the input open for another client'(lab) {
    await startScript(lab, 'watched', 'while sleep 0.1; do echo tick; done & cat >&2', inputOnce);
    for (const _ of [1, 2]) {
      const watcher = await attach(lab, 'watched', 'stdout=true');
      await until('a tick', () => watcher.stdout);
      watcher.hangUp();
    }

    const session = await attach(lab, 'watched');
    await until('two ticks', () => session.stdout.startsWith('tick\ntick\n'));
    session.input('still open');
    await until('the answer', () => session.stderr === 'still open');
    session.closeInput();
    assert.is(await exitCodeOf(lab, 'watched'), 0);
  },

  async 'a container that waits for its client gives it the first byte, and gets only its input'(lab) {
    const annotations = { [composeOptionsAnnotation]: JSON.stringify({ main: { awaitsAttach: true } }) };
    const command = ['sh', '-c', String.raw`printf '%s\r\0' "$A"; echo error >&2; read line; printf "$line"`];
    const main = { name: 'main', image, command, env: [{ name: 'A', value: '%41' }], stdin: true, stdinOnce: true };
    const outputs = { pipes: ['%41\r\0input', 'error\n'], terminal: ['%41\r\0error\r\ninput\r\ninput', ''] };

    for (const [name, expected] of Object.entries(outputs)) {
      const tty = name === 'terminal';
      await lab.createPod(name, { restartPolicy: 'Never', containers: [{ ...main, tty }] }, { annotations });
      await lab.podUntil(
        name,
        'waiting',
        (status) => status.containerStatuses?.[0]?.state?.waiting?.reason === awaitsAttachReason,
      );

      const session = await attach(lab, name, `stdin=true&stdout=true&stderr=true&tty=${tty}`);
      await until('the first output', () => `${session.stdout}${session.stderr}`.includes('error'));
      session.input('input\n');
      assert.is((await session.ended).status, 'Success');
      assert.equal([session.stdout, session.stderr], expected);
    }
  },
};
