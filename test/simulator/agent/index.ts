import type { AgentOptions } from '../../../src/agent/agent-options.ts';
import type { AgentHandle } from '../../../src/daemon/platform.ts';
import type { SimHost, SimProcess } from '../kernel/index.ts';

const nothing = () => undefined;
const done = async () => undefined;

export function createAgent(_daemon: SimProcess, _options: AgentOptions): AgentHandle {
  const changes = { prepare: nothing, start: nothing, renewTls: nothing, signTokensWith: nothing, balanceAt: nothing };
  return { pid: undefined, silentMs: 0, executorSilentMs: 0, stop: done, endPods: done, ...changes };
}

export function endContainers(_host: SimHost): void {}
