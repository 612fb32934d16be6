/** `npm run freeze`: saves what this commit's build stores, and makes it the previous release. See docs/contributing/releasing.md. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { previousRelease, programArchiveOf, releasedDir } from '../../../support/programs.ts';
import { surface } from '../surface.ts';
import { freezeCluster } from './cluster.ts';
import { freezeObjects } from './objects.ts';

const output = (command: string, ...words: string[]) => execFileSync(command, words, { encoding: 'utf8' }).trim();

if (output('git', 'status', '--porcelain') !== '') throw new Error('the working tree has changes; commit or remove them');
// The launcher builds first.
const version = output('./kontiki', '--version');
const release = output('git', 'rev-parse', '--short=8', 'HEAD');
const [previousDir, dir] = [join(releasedDir, previousRelease), join(releasedDir, release)];
mkdirSync(dir);

await freezeObjects(previousDir, dir);
await freezeCluster(version, join(dir, 'cluster.tar.zst'));
writeFileSync(join(dir, 'surface.txt'), `${surface().join('\n')}\n`);
execFileSync('tar', ['-C', 'dist', '--sort=name', '-I', 'zstd -17 --long', '-cf', programArchiveOf(release), '.']);

rmSync(programArchiveOf(previousRelease));
rmSync(join(previousDir, 'surface.txt'));
console.log(`${version} is frozen in ${dir}`);
