import type { Command } from 'commander';
import * as assert from 'uvu/assert';
import { groups, untimed } from '../../../bench/wide/groups.ts';
import { type Outcome, reportOf } from '../../../bench/wide/report.ts';
import { kontikiProgram } from '../../../src/cli/program.ts';
import { pathOf } from '../../../src/cli/tree/command.ts';
import { test } from '../../support/uvu.ts';

// test/unit/cli/tree.test.ts demands an example for each command.
const documented = (command: Command): string[] =>
  command.declared.examples.length > 0 ? [pathOf(command)] : command.commands.flatMap(documented);

test('each command either has a case in bench/wide, or a reason why it has none', () => {
  const lines = Object.values(groups).flatMap(({ cases }) => cases.map(({ line }) => `${line} `));
  const isTimed = (path: string) => lines.some((line) => line.includes(`kontiki ${path} `) && !line.includes('--help'));
  const withoutCase = documented(kontikiProgram()).filter((path) => !isTimed(path));

  assert.equal(withoutCase.sort(), Object.values(untimed).flat().sort());
});

test('the cases of a group have different names', () => {
  for (const [name, { cases }] of Object.entries(groups))
    assert.is(new Set(cases.map(({ line }) => line)).size, cases.length, name);
});

test("the report ranks a node's ratio first, although the client hides it", () => {
  const outcomeOf = (name: string, column: Outcome['column'], nodeCpu: number, clientCpu: number): Outcome => ({
    ...{ group: 'group', size: 1, name, column },
    cost: { wall: 1, nodeCpu, clientCpu, requests: 0 },
  });
  const report = reportOf([
    ...[outcomeOf('twice', 'ours', 2, 0), outcomeOf('twice', 'peer', 1, 0)],
    ...[outcomeOf('hidden', 'ours', 1, 10), outcomeOf('hidden', 'peer', 0.1, 10)],
  ]);

  assert.equal(report.match(/twice|hidden/g)?.slice(0, 2), ['hidden', 'twice']);
});

test.run();
