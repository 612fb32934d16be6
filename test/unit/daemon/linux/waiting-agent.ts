/** An agent that records whether it may start at once, or when the daemon signals it to. */
import { readdirSync, writeFileSync } from 'node:fs';
import type { AgentOptions } from '../../../../src/agent/agent-options.ts';

const { dataDir, waits } = JSON.parse(process.argv[2] ?? '') as AgentOptions;
const note = (what: string) => writeFileSync(`${dataDir}/${readdirSync(dataDir).length + 1} ${what}`, '');
process.on('message', (message) => message === 'begin' && note('begins'));
process.on('SIGTERM', () => process.exit(0));
note(waits ? 'waits' : 'works');
