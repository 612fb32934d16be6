/**
 * `npm run test:long -- outside-storage [OUTAGE…]`: a node with writers of CSI disks fails in each way, for seconds and for a minute.
 * No disk may get a second mount or writer, and each file system must be intact at the end.
 */
import { OutsideWriters, outages } from '../../support/outside-writers.ts';

const named = process.argv.slice(2);
const unknown = named.filter((name) => !outages.some((outage) => outage === name));
if (unknown.length > 0) throw new Error(`unknown outage ${unknown}: expected ${outages.join(', ')}`);

const cluster = new OutsideWriters();
try {
  await cluster.start();
  for (const outage of outages.filter((name) => named.length === 0 || named.includes(name))) {
    for (const seconds of [7, 60]) {
      await cluster.outage(outage, { seconds, isLong: seconds === 60 });
      console.log(`${outage} for ${seconds} s: each disk had one writer`);
    }
  }

  await cluster.shutDown();
  console.log('shutdown: each disk was unmounted before it moved');
  await cluster.powerOff();
  console.log('out of service: each disk has moved');
  await cluster.checkDisks();
  console.log('each file system is intact');
} finally {
  await cluster.stop();
}
