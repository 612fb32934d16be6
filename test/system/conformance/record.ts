/**
 * Updates the tables with kubectl's current output where it differs. The result is only a proposal: the expectation is what
 * Kubernetes responds. Arguments: table names.
 */
import { writeFileSync } from 'node:fs';
import { programs, readTable, runTable, spread, tableFile } from './run.ts';
import { type Expectation, expectedOf, matches, parseTable, type Row } from './transcript.ts';

/** Replaces variable parts with placeholders, as far as their format reveals them. */
function general(text: string): string {
  const named = text
    .replace(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, '<uid>')
    .replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, '<time>')
    .replace(/\w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d [+-]\d{4}/g, '<date>')
    .replace(/resourceVersion: "\d+"/g, 'resourceVersion: "<number>"')
    .replace(/pod-template-hash=\w+/g, 'pod-template-hash=<hash>')
    .replace(/(LIVE|MERGED)-\d+/g, '$1-<number>')
    .replace(/\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\S* \+0000( UTC)?/g, '…')
    .replace(/(kube-api-access-|SHA256=)\w+/g, '$1<hash>')
    .replace(/127\.0\.0\.1:\d+/g, '127.0.0.1:<number>')
    .replace(/-[b-df-hj-np-tv-xz2456789]{8,10}(-[0-9a-z]{5})?\b/g, (_, pod) => (pod ? '-<hash>-<hash>' : '-<hash>'))
    .replace(/10\.(?!43\.0\.1\b)4[23]\.\d+\.\d+/g, '<ip>')
    .replace(/(?<=\s)\d+s(?=\s|$)/g, '<age>');
  return named.replace(/^(?:(?: {2})?[A-Z][^a-z\n]+\n)(?: {2}\S.*\n)+/gm, aligned);
}

/** Realigns a table whose cell widths have changed. */
function aligned(table: string): string {
  const rows = table
    .trimEnd()
    .split('\n')
    .map((line) => line.trim().split(/ {2,}/));
  const [header = []] = rows;
  if (rows.some((row) => row.length !== header.length)) return table;
  const widths = header.map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  return rows
    .map(
      (row) =>
        `  ${row
          .map((cell, column) => cell.padEnd((widths[column] ?? 0) + 3))
          .join('')
          .trimEnd()}\n`,
    )
    .join('');
}

function recorded(row: Row, texts: Map<string, string>): Expectation[] {
  const fits = [...texts].every(([version, text]) => matches(expectedOf(row, version) ?? '', text));
  if (fits) return row.expected;
  const ran = programs.filter((version) => texts.has(version));
  const groups = Map.groupBy(ran, (version) => general(texts.get(version) as string));
  const sorted = [...groups].sort(([, a], [, b]) => b.length - a.length);
  const only = row.expected.every(({ versions }) => versions.length > 0);
  // An empty default output would be indistinguishable from a row for some versions only.
  const forAll = !only && (sorted.length === 1 || sorted[0]?.[0] !== '');
  return sorted.map(([text, of], index) => ({ text, versions: index === 0 && forAll ? [] : of }));
}

for (const name of process.argv.slice(2)) {
  const rows = parseTable(readTable(name));
  const found = new Map<string, (string | undefined)[]>();
  await spread(programs, 3, async (version) => {
    found.set(version, await runTable(rows, version));
  });
  const lines = rows.flatMap((row, index) => {
    const texts = new Map<string, string>();
    for (const [version, all] of found) if (all[index] !== undefined) texts.set(version, all[index]);
    const expected = recorded(row, texts).flatMap(({ versions, text }) => [
      ...(versions.length ? [`@ ${versions.join(' ')}`] : []),
      ...text.split('\n').slice(0, -1),
    ]);
    return [...row.lead, `$ ${row.command}`, ...expected];
  });
  writeFileSync(tableFile(name), `${lines.join('\n')}\n`);
}
