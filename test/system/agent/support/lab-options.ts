import { join } from 'node:path';
import type { AgentOptions } from '../../../../src/agent/agent-options.ts';

/** The options of an AgentLab. test/unit/config/overrides.ts has those that differ from an installed node's. */
export const labOptions = (dataDir: string): AgentOptions => ({
  nodeName: 'test-node',
  nodeIp: '127.0.0.1',
  dataDir,
  apiSocket: join(dataDir, 'api.sock'),
  agentSocket: join(dataDir, 'agent.sock'),
  cgroupRoot: `kontiki-agent-test-${process.pid}`,
  runtime: (process.env.KONTIKI_TEST_RUNTIME as 'runc' | undefined) ?? 'crun',
  insecureRegistries: [],
  systemReserved: { cpuMilli: 0, memoryBytes: 0 },
  capacity: { cpuMilli: 4_000, memoryBytes: 4 * 1024 ** 3 },
  podsMax: 110,
  labels: { zone: 'a' },
  logLevel: 'warn',
});
