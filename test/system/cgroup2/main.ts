/** `npm run test:long -- cgroup2` after scripts/test-cgroup2.sh has brought the emulator: boots the machine and counts what its guest says. */
import { countChecks } from '../../support/emulated-checks.ts';
import { runInNode } from './machine.ts';

// Emulation is slow, and much slower where others work.
await countChecks(15, (dir, signal, onLine) => runInNode('test/system/cgroup2/guest.ts', dir, signal, onLine));
