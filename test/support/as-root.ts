import type { Test } from 'uvu';

/** For single tests that mount, create a device or change user. `npm test -- unit` skips them unless it runs as root. */
export const asRoot = <T>(test: Test<T>) => (process.getuid?.() === 0 ? test : test.skip);
