import { execFileSync } from 'node:child_process';

/**
 * Archives `dir`, with the data directories of stopped daemons at these paths in it. Their idle pods still run. A bind mount hides the
 * pods' mounts, so the archive shows each disk as after a power cut.
 */
export function archiveWithDataDirs(dir: string, dataDirs: Record<string, string>, file: string): void {
  const binds = Object.entries(dataDirs).map(([path, dataDir]) => `mount --mkdir --bind ${dataDir} ${path}`);
  const tar = `tar --sparse --xattrs --numeric-owner --warning=no-file-ignored -I 'zstd -15 --long' -cf "$0" *`;
  execFileSync('unshare', ['--mount', 'sh', '-ec', [...binds, tar].join('\n'), file], { cwd: dir });
}
