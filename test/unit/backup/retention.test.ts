import * as assert from 'uvu/assert';
import { expiredBackups, type Retention } from '../../../src/backup/retention.ts';
import { test } from '../../support/uvu.ts';

/** Prunes after each of two backups a day, from 1 January until Wednesday, 13 March 2030. */
function kept(retention: Retention): string[] {
  let backups: { savedAt: string }[] = [];
  for (let nowMs = Date.UTC(2030, 0, 1); nowMs < Date.UTC(2030, 2, 14); nowMs += 12 * 3_600_000) {
    backups.push({ savedAt: new Date(nowMs).toISOString() });
    const expired = expiredBackups(backups, retention);
    backups = backups.filter((backup) => !expired.includes(backup));
  }
  return backups.map(({ savedAt }) => savedAt.slice(5, 13));
}

test('each rule keeps the last backup of its periods', () => {
  assert.equal(kept({ keep: 2 }), ['03-13T00', '03-13T12']);
  assert.equal(kept({ keep: 1, keepDaily: 3 }), ['03-11T12', '03-12T12', '03-13T12']);
  assert.equal(kept({ keep: 1, keepWeekly: 3 }), ['03-03T12', '03-10T12', '03-13T12']);
  assert.equal(kept({ keep: 2, keepWeekly: 2, keepMonthly: 12 }), ['01-31T12', '02-28T12', '03-10T12', '03-13T00', '03-13T12']);
});

test('periods without a backup do not count, so an outage expires nothing', () => {
  const backups = ['2020-01-01', '2020-01-02', '2030-01-01'].map((savedAt) => ({ savedAt }));
  assert.equal(expiredBackups(backups, { keep: 1, keepDaily: 3 }), []);
});

test('the last backup stays, whatever its date', () => {
  const backups = ['2099-01-01', '2030-01-01'].map((savedAt) => ({ savedAt }));
  assert.equal(expiredBackups(backups, { keep: 0 }), [backups[0]]);
});

test('an extra backup displaces no other, and stays only while it is the last', () => {
  const backups = [false, true, true].map((extra, day) => ({ savedAt: `2030-01-0${day + 1}`, extra }));
  assert.equal(expiredBackups(backups, { keep: 1, keepDaily: 1 }), [backups[1]]);
});

test.run();
