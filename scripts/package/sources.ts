/** The archive of Debian's source packages. The GPL and LGPL require that it is published with the binaries. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { plainArchive } from './archive.ts';
import type { DebianArchive } from './debian-archive.ts';
import type { Lock } from './lock-file.ts';
import { nftSourceChange } from './nft-fix.ts';

const readme = `The Debian source packages of the programs and libraries in Kontiki's packages, for all architectures.

To unpack one:  dpkg-source --extract NAME_VERSION.dsc
To build it:    run dpkg-buildpackage in its directory

Kontiki takes Debian's binaries, and changes the paths of their loader and libraries. That is done by
scripts/package/tools.ts in Kontiki's repository.

Its only other change is to nftables, by scripts/package/nft-fix.ts.
${nftSourceChange}`;

/** Returns a tar archive; its files are compressed already. `dir` must be empty, and `time` is in seconds. */
export function sourcesArchive(dir: string, archive: DebianArchive, sources: Lock['sources'], time: number): Buffer {
  const ids = Object.keys(sources);
  const hashes = archive.sourceHashes(ids);
  const changed = ids.filter((id) => hashes[id] !== sources[id]);
  if (changed.length > 0)
    throw new Error(
      `the sources ${changed.join(', ')} do not have the hashes in programs.lock.json: the mirror or the lock is damaged`,
    );

  archive.downloadSources(ids, dir);
  writeFileSync(join(dir, 'README'), readme);
  return plainArchive(dir, time, 'kontiki-sources');
}
