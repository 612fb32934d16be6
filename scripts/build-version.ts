/** The version of what is built here: each commit has its own, and so has each state of files that are being changed. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import manifest from '../package.json' with { type: 'json' };
import { errorCode } from '../src/lib/errors.ts';

const bytesMax = 2 ** 28;

/** That of package.json for the commit with its tag, and for sources without their history. Others sort by their time, also in Debian. */
export function buildVersion(dir = '.'): string {
  const { version } = manifest;
  if (!existsSync(`${dir}/.git`)) return version;
  // Git reads no folder of somebody else, as that of a build by root is.
  const git = (...words: string[]) =>
    execFileSync('git', ['-C', dir, '-c', 'safe.directory=*', ...words], { encoding: 'utf8', maxBuffer: bytesMax }).trim();
  try {
    const changes = git('diff', 'HEAD', '--', 'src', 'package-lock.json');
    if (changes === '' && git('tag', '--points-at', 'HEAD').split('\n').includes(`v${version}`)) return version;
    const [seconds, commit = ''] = git('log', '-1', '--format=%ct %H').split(' ');
    const time = new Date(Number(seconds) * 1_000).toISOString().replaceAll(/\D/g, '').slice(0, 14);
    const changed = changes === '' ? '' : `.${hash('sha256', changes).slice(0, 8)}`;
    return `${version}-${time}.g${commit.slice(0, 8)}${changed}`;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return version;
    throw error;
  }
}
