import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import * as assert from 'uvu/assert';
import { kontikiProgram } from '../../../src/cli/program.ts';
import { test } from '../../support/uvu.ts';
import { codeLines, markdownFiles } from './markdown.ts';

const program = kontikiProgram();
/** `kontiki` where a shell expects a command, with the words up to the end of that command. */
const invocation = /(?:^[$#]? *|[|&;(] *|\b(?:sudo|sh|exec(?: -i)? kontiki) )(?:\.\/)?kontiki ([^|&;()>#]+)/g;

/** What is wrong with the words after `kontiki`. Hidden commands count as wrong. */
function problemOf(words: string[], command: Command = program): string | undefined {
  const help = command.createHelp();
  const [first = '', ...rest] = words;
  const subcommands = help.visibleCommands(command);
  const subcommand = subcommands.find((one) => one.name() === first);
  if (subcommand) return problemOf(rest, subcommand);
  if (subcommands.length > 0 && command.registeredArguments.length === 0 && /^[^-]/.test(first))
    return `unknown command ${first}`;
  const flags = help.visibleOptions(command).flatMap(({ long, short }) => [long, short]);
  const unknown = words.find((word) => /^--?[a-z]/i.test(word) && !flags.includes(word.split('=')[0]));
  return unknown && `unknown option ${unknown}`;
}

const invocationsIn = (text: string): string[] =>
  codeLines(text).flatMap((line) => [...line.matchAll(invocation)].map(([, words = '']) => words.trim()));

test('unknown commands and options are found', () => {
  const text = '`kontiki member lost` `docker save a | kontiki image import - --fast` `sudo kontiki dev up --dir d`';
  assert.equal(
    invocationsIn(text).map((line) => problemOf(line.split(' '))),
    ['unknown command lost', 'unknown option --fast', undefined],
  );
});

test('the manual names only commands and options that --help lists', () => {
  const pages = markdownFiles().filter((file) => /^(README\.md|docs\/(user|reference\/behavior)\/)/.test(file));
  const found = pages.flatMap((page) => invocationsIn(readFileSync(page, 'utf8')).map((line) => ({ page, line })));
  assert.ok(found.length > 100);
  const problems = found.flatMap(({ page, line }) => {
    const problem = problemOf(line.split(/\s+/));
    return problem ? [`${page}: kontiki ${line}: ${problem}`] : [];
  });
  assert.equal(problems, []);
});

test.run();
