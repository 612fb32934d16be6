/** `npm run test:long -- rented-servers`. Builds what needs the package mirrors, then starts run.ts for each network. */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { layersOf } from '../applications/debian-images.ts';
import { runIsolated } from '../ordinary/isolation.ts';
import { type Network, networks, nginx } from './provider.ts';

const { values, positionals } = parseArgs({ options: { binary: { type: 'string' } }, allowPositionals: true });
if (!positionals.every((name) => networks.includes(name as Network))) {
  console.error(`usage: npm run test:long -- rented-servers [${networks.join(' | ')}] [--binary FILE]`);
  process.exit(2);
}

layersOf(nginx);
const scripts = (positionals.length > 0 ? positionals : networks).map((network) => [
  join(import.meta.dirname, 'run.ts'),
  network,
]);
await runIsolated('rented', scripts, values.binary);
