import type { Test } from 'uvu';

/**
 * A test's function for single tests that mount something, make a device or become somebody else. `npm test -- unit` skips them where it does not
 * run as root.
 */
export const asRoot = <T>(test: Test<T>) => (process.getuid?.() === 0 ? test : test.skip);
