import { appendFileSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import { renameFullLog, rotatedNameOf } from '../../../../../src/agent/pod-facts/linux/log-rotation.ts';
import { LineScanner } from '../../../../../src/agent/server/log-search/line-scanner.ts';
import { type SearchJob, searchFiles } from '../../../../../src/agent/server/log-search/search.ts';
import { type LineFilter, searchLimits } from '../../../../../src/machinery/pods/log-search.ts';
import { suite } from '../../../../support/uvu.ts';
import { hourMs, record, startMs } from './records.ts';

const test = suite('log search');
let dir: string;
let file: string;

test.before.each(() => {
  dir = mkdtempSync(join(tmpdir(), 'kontiki-log-search-'));
  file = join(dir, '0.log');
});
test.after.each(() => rmSync(dir, { recursive: true }));

function search(filter: LineFilter, job: Partial<SearchJob> = {}) {
  const runs = [{ pod: 'web', container: 'main', logs: [file], followsLostRun: false }];
  const size = { lines: searchLimits.lines, bytes: searchLimits.resultBytes };
  return searchFiles({ node: 'n', runs, filter, size, ms: 240_000, readBytes: searchLimits.readBytes, ...job });
}
const texts = async (...args: Parameters<typeof search>) => (await search(...args)).lines.map(({ text }) => text);

test("a word or pattern matches only the program's text", async () => {
  writeFileSync(file, ['plain', 'to stdout', 'in 2020', 'A P B', 'Tty\r'].map((text, atMs) => record(atMs, text)).join(''));
  const expected = { stdout: ['to stdout'], 2020: ['in 2020'], 'F plain': [], ' P ': ['A P B'], '^p': ['plain'], ty$: ['Tty'] };
  for (const [grep, lines] of Object.entries(expected)) assert.equal(await texts({ grep }), lines, grep);
  assert.equal(await texts({ grep: 'tty|STDOUT', ignoreCase: true }), ['to stdout', 'Tty']);
  assert.equal(await texts({ sinceMs: startMs + 1, untilMs: startMs + 2 }), ['to stdout', 'in 2020']);
});

test('a part of a word is no match, also in a large block', async () => {
  writeFileSync(file, record(0, 'a long line of the log').repeat(100) + record(1, 'quiz') + record(2, 'a long quiz'));
  assert.equal(await texts({ grep: 'long quiz' }), ['a long quiz']);
});

test('a split line matches as one, wherever its records, its characters and the chunks are cut', () => {
  const bytes = Buffer.from('a größer word').toString('latin1');
  for (const grep of ['größer', 'gr.ßer w', 'nothing|er word']) {
    for (let cut = 0; cut <= bytes.length; cut++) {
      const parts = [record(0, bytes.slice(0, cut), 'stdout P'), record(1, 'no', 'stderr F'), record(2, bytes.slice(cut))];
      const log = Buffer.from(`${record(0, 'HTTP 1')}\0\0${parts.join('')}${record(3, 'last')}`, 'latin1');
      for (const chunkBytes of [1, 70, log.length]) {
        const found: string[] = [];
        const scanner = new LineScanner({ grep }, { sinceMs: () => 0, add: (_, text) => found.push(text) });
        for (let at = 0; at < log.length; at += chunkBytes) scanner.push(log.subarray(at, at + chunkBytes));
        scanner.flush();
        assert.equal(found, ['a größer word'], `${grep} ${cut} ${chunkBytes}`);
      }
    }
  }
});

test('a line continues through rotated and compressed files, and an unfinished one is found', async () => {
  for (const [atMs, text] of ['ne', 'ed', 'le'].entries()) {
    writeFileSync(file, record(atMs, text, 'stdout P'));
    await renameFullLog(file, 0);
  }
  writeFileSync(file, record(4, '!') + record(5, 'needle?', 'stderr P'));

  const { lines, oldest, shortest } = await search({ grep: 'needle' });
  assert.equal(
    lines.map(({ text }) => text),
    ['needle!', 'needle?'],
  );
  assert.equal([oldest?.time, shortest?.pod], ['2020-01-01T00:00:00.000000000Z', undefined]);

  for (const atMs of [6, 7]) {
    await renameFullLog(file, 0);
    writeFileSync(file, record(atMs, 'more'));
  }
  assert.is((await search({})).shortest?.time, '2020-01-01T00:00:00.001000000Z', 'rotation has deleted the first file');
});

test('a rotation during the search neither loses nor repeats a line', async () => {
  for (let round = 0; round < 40; round++) {
    appendFileSync(file, record(round, String(round)));
    // Each round starts the search at another step of the rotation.
    const searchLater = async () => {
      for (let turn = 0; turn < round; turn++) await new Promise(setImmediate);
      return texts({});
    };
    const [found] = await Promise.all([searchLater(), renameFullLog(file, 0, 100)]);
    assert.equal(
      found,
      Array.from({ length: round + 1 }, (_, index) => String(index)),
    );
  }
});

test('a damaged file is reported, and one that is too old is not read', async () => {
  const compressed = `${rotatedNameOf(file, startMs)}.gz`;
  writeFileSync(compressed, gzipSync(record(0, 'old')).subarray(0, -4));
  utimesSync(compressed, startMs / 1_000, startMs / 1_000);
  writeFileSync(file, record(2 * hourMs, 'new'));

  const whole = await search({ grep: 'new' });
  assert.equal([whole.lines.length, whole.incomplete[0]?.reason], [1, 'DamagedFile']);
  assert.equal((await search({ sinceMs: startMs + 2 * hourMs })).incomplete, []);
});

test('the last lines by time are kept, also where the clock was set back', async () => {
  const times = [...Array.from({ length: 20_000 }, (_, index) => index), 19_998, -5 * hourMs];
  writeFileSync(file, times.map((atMs, index) => record(atMs, String(index))).join(''));

  const { lines, truncated } = await search({}, { size: { lines: 3, bytes: 1_000 } });
  assert.equal([lines.map(({ text }) => text), truncated], [['19998', '20000', '19999'], true]);
  assert.equal(await texts({}, { size: { lines: 3, bytes: 1 } }), ['19999']);
  assert.equal(await texts({ untilMs: startMs - 2 * hourMs }), ['20001']);
});

test('the last lines are found without reading old files and old parts', async () => {
  const minuteMs = 60_000;
  const compressed = `${rotatedNameOf(file, startMs)}.gz`;
  writeFileSync(compressed, gzipSync(record(0, 'old').repeat(20_000)));
  utimesSync(compressed, startMs / 1_000, startMs / 1_000);
  const lines = Array.from({ length: 20_000 }, (_, index) => record(index * minuteMs, String(index)));
  const [lastMs, parts] = [20_000 * minuteMs, ['a', 'b', 'c', 'd']];
  writeFileSync(file, [...lines, ...parts.map((part) => record(lastMs, part, 'stderr P'))].join(''));

  const job = { size: { lines: 3, bytes: 1_000 }, readBytes: 200_000 };
  const found = await search({}, job);
  assert.equal([found.lines.map(({ text }) => text), found.truncated, found.incomplete], [['19998', '19999', 'abcd'], true, []]);
  assert.equal(await texts({ untilMs: startMs + 9_000 * minuteMs }, { size: job.size }), ['8998', '8999', '9000']);
});

test('at a limit it returns what it has found, also from within a pattern that never ends', async () => {
  writeFileSync(file, record(0, 'aaa') + record(1, `${'a'.repeat(100)}b`).repeat(5_000));
  const reasons = async (...args: Parameters<typeof search>) => (await search(...args)).incomplete.map(({ reason }) => reason);
  assert.equal(await reasons({ grep: '^(a+)+$' }, { ms: 200 }), ['TimeLimit']);

  const { lines, incomplete } = await search({ grep: '^aaa$' }, { readBytes: 300_000 });
  assert.equal([lines.length, incomplete], [1, [{ node: 'n', reason: 'ByteLimit' }]]);
});

test.run();
