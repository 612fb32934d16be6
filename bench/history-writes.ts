/**
 * Applies creates of 1 KiB ConfigMaps to an in-memory store, like a daemon. The first argument is a directory for the state
 * history, or empty for none. Prints the CPU time per create in µs, over all threads.
 */
import { randomUUID } from 'node:crypto';
import { setImmediate as turn } from 'node:timers/promises';
import { Archive } from '../src/history/archive.ts';
import { DiskDirectory } from '../src/history/linux/directory.ts';
import { Recorder } from '../src/history/recorder.ts';
import { encodeTransaction, originCondition, Store } from '../src/store/index.ts';

/** The first half warms up V8. With fewer creates, a single garbage collection would dominate. */
const creates = 160_000;
/** The writes that arrive while a node's thread is busy with others. */
const together = 8;

const dir = process.argv[2];
const store = await Store.open();
if (dir) {
  const archive = await Archive.open(new DiskDirectory(dir));
  let writing = Promise.resolve();
  const onDue = () => {
    writing = writing.then(() => (recorder.isDue ? recorder.flush() : undefined));
  };
  const recorder = new Recorder({ store, archive, wallMs: Date.now, onDue }, []);
  await recorder.flush();
}
const data = { value: 'x'.repeat(1024) };
let before = process.cpuUsage();
for (let index = 1; index <= creates; index++) {
  const key = `/registry/core/configmaps/default/${index}`;
  const metadata = { name: String(index), namespace: 'default', uid: randomUUID(), creationTimestamp: new Date().toISOString() };
  const value = Buffer.from(JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata, data }));
  const origin = originCondition({ atMs: Date.now(), user: 'admin', program: 'kubectl' });
  const conditions = [{ key, modRevision: 0 }, origin];
  const operations = [{ type: 'put' as const, key, value }];
  store.apply([{ index, term: 1, kind: 'normal', data: encodeTransaction({ requestId: randomUUID(), conditions, operations }) }]);
  if (index % together === 0) await turn();
  if (index === creates / 2) before = process.cpuUsage();
}
const { user, system } = process.cpuUsage(before);
console.log((user + system) / (creates / 2));
