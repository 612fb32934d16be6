/** A file system that can lose power: whatever has not been synced is gone afterwards. Killing a process leaves the page cache intact. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, renameSync } from 'node:fs';

/** The ioctl EXT4_IOC_SHUTDOWN with the flag NOLOGFLUSH writes neither data nor the journal. xfstests simulates power failures with it. */
const shutdown = `
  open(my $directory, '<', $ARGV[0]) or die "$ARGV[0]: $!\\n";
  ioctl($directory, 0x8004587D, my $flags = pack('L', 2)) or die "shutdown: $!\\n"`;

export class VolatileDisk {
  readonly #directory: string;

  /** Mounts a new file system at `directory`, with its image next to it. */
  constructor(directory: string, size: string) {
    this.#directory = directory;
    mkdirSync(directory);
    execFileSync('mkfs.ext4', ['-q', `${directory}.image`, size]);
    this.#mount();
  }

  /** The processes that used it must have ended. */
  losePower(): void {
    execFileSync('perl', ['-e', shutdown, this.#directory]);
    this.unmount();
    // The kernel may hold on to the dead file system, and would mount that again for the same file.
    const image = `${this.#directory}.image`;
    execFileSync('cp', ['--sparse=always', image, `${image}.new`]);
    renameSync(`${image}.new`, image);
    this.#mount();
  }

  unmount(): void {
    execFileSync('umount', ['--recursive', '--lazy', this.#directory]);
  }

  /** The journal is committed only on request, so that no timer makes up for a missing sync. */
  #mount(): void {
    execFileSync('mount', ['-o', 'loop,commit=3600,noauto_da_alloc', `${this.#directory}.image`, this.#directory]);
  }
}
