import * as assert from 'uvu/assert';
import { checkSettings } from '../../../../src/machinery/settings/cluster-settings.ts';
import { windowOpening } from '../../../../src/machinery/settings/reboot-window.ts';
import { test } from '../../../support/uvu.ts';

const openings = (window: string | undefined, ...times: string[]) => times.map((time) => windowOpening(window, Date.parse(time)));

test('a window is open from its start until its end, in its time zone', () => {
  const times = ['01:59', '02:00', '03:59', '04:00'].map((time) => `2027-01-10T${time}Z`);
  assert.equal(openings('Sun 03:00-05:00 Europe/Berlin', ...times), [undefined, '2027-01-10', '2027-01-10', undefined]);
  assert.equal(openings('Mon,Sat 03:00-05:00 Europe/Berlin', '2027-01-10T02:30Z', '2027-01-11T02:30Z'), [
    undefined,
    '2027-01-11',
  ]);
  assert.equal(openings(undefined, '2027-01-10T02:30Z'), [undefined]);
});

test('a window over midnight belongs to the day on which it opens', () => {
  const times = ['2027-01-09T01:00Z', '2027-01-09T23:30Z', '2027-01-10T01:00Z', '2027-01-10T23:30Z'];
  assert.equal(openings('Sat 23:00-02:00 UTC', ...times), [undefined, '2027-01-09', '2027-01-09', undefined]);
});

test('a window in the hour that daylight saving time skips still opens', () => {
  assert.equal(openings('Sun 02:00-03:00 Europe/Berlin', '2027-03-28T01:30Z'), ['2027-03-28']);
});

test('an invalid window is refused', () => {
  const pathsOf = (window: string) => checkSettings({ reboots: { window } }).problems.map(({ path }) => path);
  assert.equal(pathsOf('Sun 03:00-05:00 UTC'), []);
  for (const window of [
    '',
    'Sun 03:00-05:00',
    'Sunday 03:00-05:00 UTC',
    'Sun 03:00-03:00 UTC',
    'Sun 24:00-05:00 UTC',
    'Sun 03:00-05:00 Mars',
  ])
    assert.equal(pathsOf(window), ['reboots.window'], window);
});

test.run();
