/** An agent that writes down whether it may work at once, or when the daemon tells it to begin. */
import { readdirSync, writeFileSync } from 'node:fs';
import type { AgentOptions } from '../../../../src/agent/agent-options.ts';

const { dataDir, waits } = JSON.parse(process.argv[2] ?? '') as AgentOptions;
const note = (what: string) => writeFileSync(`${dataDir}/${readdirSync(dataDir).length + 1} ${what}`, '');
process.on('message', (message) => message === 'begin' && note('begins'));
process.on('SIGTERM', () => process.exit(0));
note(waits ? 'waits' : 'works');
