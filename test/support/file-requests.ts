import { AsyncLocalStorage, createHook } from 'node:async_hooks';

/** Counts the file system requests that `work` passes to Node.js' I/O threads. */
export async function countFileRequests(work: () => Promise<unknown>): Promise<number> {
  // Earlier tests of the process may have left work running.
  const isInWork = new AsyncLocalStorage<boolean>();
  let count = 0;
  const hook = createHook({
    init(_, type) {
      if (type.startsWith('FSREQ') && isInWork.getStore()) count++;
    },
  }).enable();

  await isInWork.run(true, work).finally(() => hook.disable());
  return count;
}
