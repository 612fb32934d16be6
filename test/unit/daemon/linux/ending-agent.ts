/** An agent that crashes the first time it is asked to stop its pods. */
import { existsSync, writeFileSync } from 'node:fs';
import { type AgentOptions, podsEnded } from '../../../../src/agent/agent-options.ts';

const { dataDir } = JSON.parse(process.argv[2] ?? '') as AgentOptions;
process.on('message', (message) => {
  if (message !== 'end your pods') return;
  if (!existsSync(`${dataDir}/died`)) {
    writeFileSync(`${dataDir}/died`, '');
    process.exit(1);
  }
  writeFileSync(`${dataDir}/ended`, '');
  process.send?.(podsEnded);
});
process.on('SIGTERM', () => process.exit(0));
