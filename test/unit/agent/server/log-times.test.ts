import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { LineCutter, LogFormatter, parseLogLine, preciseTime, timeAt } from '../../../../src/agent/server/cri-log.ts';
import { readLog } from '../../../../src/agent/server/log-file.ts';
import { bytesInRange } from '../../../../src/agent/server/log-times.ts';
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

test.run();
