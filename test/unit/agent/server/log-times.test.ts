import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { LineCutter, LogFormatter, parseLogLine, preciseTime, timeAt } from '../../../../src/agent/server/cri-log.ts';
import { readLog } from '../../../../src/agent/server/log-file.ts';
import { bytesInRange, sinceStart } from '../../../../src/agent/server/log-times.ts';
import { test } from '../../../support/uvu.ts';
import { hourMs, record, startMs } from './log-search/records.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-log-times-'));
const file = join(dir, '0.log');
const { signal } = new AbortController();
test.after(() => rmSync(dir, { recursive: true }));

const read = (sinceMs?: number) => buffer(readLog({ file, tailLines: -1, sinceMs, signal }));

/** As `kubectl logs --since-time` prints these bytes. */
function shown(bytes: Buffer, sinceMs: number): string {
  const formatter = new LogFormatter({ sinceMs, timestamps: false });
  const lines = new LineCutter().push(bytes).map((line) => formatter.format(parseLogLine(line)!));
  return Buffer.concat([...lines, formatter.end()]).toString();
}

const logOf = (timeOf: (index: number) => number) =>
  Array.from({ length: 4_000 }, (_, index) => record(timeOf(index), `line ${index}`.padEnd(100))).join('');

test('times are read in every form that a runtime writes', () => {
  const forms = ['00Z', '00.5Z', '00.12Z', '00.123456789+00:00', '00.999999999+05:30', '59-08:00'];
  for (const time of forms.map((end) => `2026-12-31T23:59:${end}`))
    assert.is(timeAt(Buffer.from(`${time} `), 0), Date.parse(time));
  assert.is(preciseTime(Buffer.from('2026-01-01T01:00:00.1234+02:00 stdout')), '2025-12-31T23:00:00.123400000Z');
  assert.ok(Number.isNaN(timeAt(Buffer.from('not a time'), 0)));
});

test('only the lines from that time on are read, and a search touches few of the others', async () => {
  writeFileSync(
    file,
    logOf((index) => index * 60_000),
  );
  const sinceMs = startMs + 3_998 * 60_000;
  assert.is(new LineCutter().push(await read(sinceMs)).length, 2);
  assert.is((await read(sinceMs + hourMs)).length, 0);

  await using handle = await open(file);
  const { size } = await handle.stat();
  assert.ok((await bytesInRange(handle, size, { sinceMs })).start > 0.85 * size);
  assert.ok((await bytesInRange(handle, size, { untilMs: startMs })).end < 0.15 * size);
});

test('no line is lost where the clock was set back', async () => {
  for (const intervalMs of [10, 600_000]) {
    for (const stepMs of [1_000, hourMs, 3 * hourMs, 9_000 * hourMs]) {
      for (const stepAt of [30, 2_010, 3_995]) {
        writeFileSync(
          file,
          logOf((index) => index * intervalMs - (index < stepAt ? 0 : stepMs)),
        );
        const sinceMs = startMs + (stepAt - 2) * intervalMs;
        assert.is(shown(await read(sinceMs), sinceMs), shown(await read(), sinceMs), `${intervalMs} ${stepMs} ${stepAt}`);
      }
    }
  }
});

test('a few lines of a clock that was a day ahead are shown, as by a kubelet', async () => {
  writeFileSync(
    file,
    logOf((index) => index * 10 + (index === 1_000 ? 24 * hourMs : 0)),
  );
  const sinceMs = startMs + 2 * hourMs;
  assert.is(shown(await read(sinceMs), sinceMs).trim(), 'line 1000');
});

test('a line that began before that time comes whole', async () => {
  const lines = [record(0, 'old'), record(1, 'be', 'stdout P'), record(2, 'other', 'stderr F'), record(3, 'gun')];
  writeFileSync(file, lines.join(''));
  assert.is(shown(await read(startMs + 3), startMs + 3), 'begun\n');
});

test('the first recent line is found in any time zone, and after the zone has changed', async () => {
  const zones = { Z: 0, '+00:00': 0, '+05:30': 5.5 * hourMs, '-08:00': -8 * hourMs };
  // Each digit of the time differs from the limit's in some line.
  const offsetsMs = Array.from({ length: 27 }, (_, power) => 3 ** power).filter((ms) => ms < startMs);
  const sinceMs = Date.parse('2027-11-23T14:35:46.500Z');
  const line = (atMs: number, zone: keyof typeof zones) =>
    `${new Date(atMs + zones[zone]).toISOString().replace('Z', zone)} stdout F \u00e4\r\n`;

  for (const zone of Object.keys(zones) as (keyof typeof zones)[]) {
    const old = offsetsMs.map((ms) => line(sinceMs - ms, zone)).join('');
    for (const recent of [0, ...offsetsMs].flatMap((ms) => [line(sinceMs + ms, zone), line(sinceMs + ms, '-08:00')])) {
      writeFileSync(file, old + old + recent + old);
      await using handle = await open(file);
      assert.is(await sinceStart(handle, (await handle.stat()).size, sinceMs), Buffer.byteLength(old + old), recent);
    }
  }
});

test('a time outside of the calendar shows all lines or none', async () => {
  const log = record(0, 'first') + record(1, 'second');
  writeFileSync(file, log);
  for (const sinceMs of [-1e18, -1e14]) assert.is(String(await read(sinceMs)), log);
  assert.is((await read(1e15)).length, 0);
});

test('lines are not skipped past the beginning of an unfinished one', async () => {
  const old = record(0, 'old') + record(1, 'be', 'stdout P') + record(2, 'gun') + record(3, 'old');
  const rest = record(4, 'be', 'stdout P') + record(5, 'other', 'stderr F') + record(9_000, 'gun');
  writeFileSync(file, old + rest);
  assert.is(String(await read(startMs + 9_000)), rest);
});

test.run();
