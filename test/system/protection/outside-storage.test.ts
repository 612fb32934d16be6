/** No disk gets a second mount or writer when its node fails. test/long/outside-storage has every outage. */
import { OutsideWriters } from '../../support/outside-writers.ts';
import { test } from '../../support/uvu.ts';

const cluster = new OutsideWriters();

test.before(() => cluster.start());
test.after(() => cluster.stop());

test('a killed daemon: only the disk whose detach fences moves, and it is unmounted first', () =>
  cluster.outage('kill', { seconds: 0, isLong: true }));

test.run();
