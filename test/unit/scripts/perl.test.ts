import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import * as assert from 'uvu/assert';
import { perlProblem } from '../../../scripts/perl-rule.ts';
import { namedArguments, programText } from '../../../src/host/linux/perl/programs.ts';
import { test } from '../../support/uvu.ts';

const files = globSync('src/**/*.pl');
const programs = files.filter((file) => !file.includes('/shared/'));

test('every Perl program compiles without a warning, also as the build joins it', () => {
  assert.ok(programs.length > 0);
  for (const program of programs) {
    assert.is(spawnSync('perl', ['-wc', program], { encoding: 'utf8' }).stderr, `${program} syntax OK\n`);

    const input = programText(program);
    assert.not.match(input, /^require\b/m, program);
    assert.is(spawnSync('perl', ['-wc'], { input, encoding: 'utf8' }).stderr, '- syntax OK\n', program);
  }
});

test('a kernel constant has the same value in every program', () => {
  const values = new Map<string, string>();
  for (const program of files) {
    for (const [, name = '', value = ''] of readFileSync(program, 'utf8').matchAll(/^my \$([A-Z\d_]+) = (.*?);/gm)) {
      assert.is(value, values.get(name) ?? value, `${name} in ${program}`);
      values.set(name, value);
    }
  }

  assert.ok(values.size > 0);
});

/** What a program gets for `first` and `second`, followed by the rest of its arguments. */
function parsed(args: string[]): { words: string[]; stderr: string } {
  const script =
    'require "./src/host/linux/perl/shared/arguments.pl"; print "$_\\0" for named_arguments(qw(first second)), @ARGV';
  const { stdout, stderr } = spawnSync('perl', ['-e', script, '--', ...args], { encoding: 'utf8' });
  return { words: stdout.split('\0').slice(0, -1), stderr };
}

test('named arguments come in any order, and their values and the list stay as they are', () => {
  const list = ['first=other', '--', ''];
  assert.equal(parsed(namedArguments({ second: '', first: 'a=b\n-- à' }, list)).words, ['a=b\n-- à', '', ...list]);
  assert.equal(parsed(namedArguments({ first: true, second: false })).words, ['1', '0']);
});

test('a program does not start without one of its arguments', () => {
  assert.equal(parsed(namedArguments({ first: 1, secnod: 2 })), { words: [], stderr: 'missing argument second\n' });
});

test('an agent of 1.3.0 may pass the values alone', () => {
  assert.equal(parsed(['/data=1', '', 'rest']).words, ['/data=1', '', 'rest']);
});

test('the ADR lists every program', () => {
  const adr = readFileSync('docs/adr/0011-executor-in-perl.md', 'utf8');
  const missing = programs.filter((program) => !adr.includes(`\`${basename(program)}\``));
  assert.equal(missing, []);
});

test('Perl in strings or other directories is refused, and so are system call numbers', () => {
  const embedded = ['`my ($a) = @ARGV`', '`use strict; exit`', "run('perl', [\n  '-e', text])", "'perl -w -ne print'"];
  for (const text of embedded) assert.ok(perlProblem('src/agent/a.ts', text), text);
  assert.ok(perlProblem('src/agent/a.pl', 'exit;'));
  assert.ok(perlProblem('src/host/linux/perl/a.pl', 'syscall(428, $path);'));

  assert.not.ok(perlProblem('src/agent/a.ts', "run('perl', [perlProgram('a.pl'), '-e'])"));
  assert.not.ok(perlProblem('src/host/linux/perl/a.pl', 'my $tree = syscall($open_tree, $path);'));
});

test.run();
