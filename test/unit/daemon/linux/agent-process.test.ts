/** The daemon's supervision of its agent. */
import { spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as assert from 'uvu/assert';
import type { AgentOptions } from '../../../../src/agent/agent-options.ts';
import { AgentProcess } from '../../../../src/daemon/linux/agent-process.ts';
import { createLogger } from '../../../../src/lib/logging/logger.ts';
import { delay, systemClock } from '../../../../src/lib/time/clock.ts';
import { test } from '../../../support/uvu.ts';

test('a hung agent is reported with its stack, killed, and restarted', async () => {
  const tempDir = mkdtempSync(join(tmpdir(), 'kontiki-hang-'));
  try {
    const program = fileURLToPath(new URL('./hanging-agent.ts', import.meta.url));
    const args = ['--disable-warning=ExperimentalWarning', program, 'daemon', tempDir];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'], timeout: 300_000 });
    let text = '';
    child.stderr.on('data', (chunk) => {
      text += chunk;
    });
    const code = await new Promise((resolve) => child.once('close', resolve));
    assert.is(code, 0, text);
    // A busy process may just be waiting for the disk or its garbage collector. Such a round counts in full, and can pass 30 s.
    assert.match(
      text,
      /"level":"error".*"code":"AgentUnresponsive","silentMs":3[01]\d{3},"pid":\d+,"state":"is (busy|sleeping|blocked)/,
    );
    assert.match(text, /at spinForEver \(.*hanging-agent\.ts:\d+:\d+\)/);
    assert.match(text, /"code":"AgentExited"/);
  } finally {
    rmSync(tempDir, { recursive: true });
  }
});

test('an agent that dies during host shutdown has a successor that stops the pods', async () => {
  const tempDir = mkdtempSync(join(tmpdir(), 'kontiki-end-'));
  const agent = new AgentProcess({
    agent: { dataDir: tempDir, switchOffGrace: { totalMs: 600_000, criticalMs: 0 } } as AgentOptions,
    entry: fileURLToPath(new URL('./ending-agent.ts', import.meta.url)),
    clock: systemClock,
    logger: createLogger('node', 'error'),
  });
  try {
    agent.start();
    await agent.endPods();
    assert.equal(readdirSync(tempDir).sort(), ['died', 'ended']);
  } finally {
    await agent.stop();
    rmSync(tempDir, { recursive: true });
  }
});

test('an agent that was prepared begins when the daemon does', async () => {
  const tempDir = mkdtempSync(join(tmpdir(), 'kontiki-begin-'));
  const agent = new AgentProcess({
    agent: { dataDir: tempDir } as AgentOptions,
    entry: fileURLToPath(new URL('./waiting-agent.ts', import.meta.url)),
    clock: systemClock,
    logger: createLogger('node', 'error'),
  });
  const reported = async (count: number) => {
    while (readdirSync(tempDir).length < count) await delay(systemClock, 5);
    return readdirSync(tempDir).sort();
  };
  try {
    agent.prepare();
    assert.equal(await reported(1), ['1 waits']);
    agent.start();
    assert.equal(await reported(2), ['1 waits', '2 begins']);
    process.kill(agent.pid!, 'SIGKILL');
    assert.equal(await reported(3), ['1 waits', '2 begins', '3 works']);
  } finally {
    await agent.stop();
    rmSync(tempDir, { recursive: true });
  }
});

test.run();
