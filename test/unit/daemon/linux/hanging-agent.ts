/** Two processes in one file: a daemon that supervises an agent on a manual clock, and that agent, which hangs the first time. */
import { existsSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { AgentOptions, AgentResponse } from '../../../../src/agent/agent-options.ts';
import { AgentProcess } from '../../../../src/daemon/linux/agent-process.ts';
import { createLogger } from '../../../../src/lib/logging/logger.ts';
import { silenceMsMax, starvedMsMax } from '../../../../src/lib/process/watchdog.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { until } from '../../../support/until.ts';

const [, , given = '', dir] = process.argv;
if (dir === undefined) runAgent((JSON.parse(given) as AgentOptions).dataDir);
else await runDaemon(dir);

function runAgent(stateDir: string): void {
  const [hung, well] = [`${stateDir}/hung`, `${stateDir}/well`];
  process.on('message', () => {
    const response: AgentResponse = { executorSilentMs: 0, debugged: false };
    process.send?.(response);
    if (existsSync(hung)) return writeFileSync(well, '');
    writeFileSync(hung, '');
    spinForEver();
  });
  process.on('SIGTERM', () => process.exit(0));
}

function spinForEver(): never {
  for (;;) Math.random();
}

async function runDaemon(stateDir: string): Promise<void> {
  const clock = new ManualClock();
  const entry = fileURLToPath(import.meta.url);
  const agent = new AgentProcess({
    agent: { dataDir: stateDir } as AgentOptions,
    entry,
    clock,
    logger: createLogger('node', 'info'),
  });
  agent.start();
  await until(() => existsSync(`${stateDir}/hung`));
  const { pid } = agent;
  // On this clock, the agent gets hardly any CPU time.
  await clock.until(() => agent.silentMs >= silenceMsMax, 'the agent is given up', starvedMsMax);
  await until(() => !existsSync(`/proc/${pid}`));
  // The restart back-off.
  await clock.advance(1_000);
  await until(() => existsSync(`${stateDir}/well`));
  await agent.stop();
}
