/** What users' scripts and files depend on. */
import type { Command } from 'commander';
import schema from '../../../cluster-config/schema.json' with { type: 'json' };
import { kontikiProgram } from '../../../src/cli/program.ts';
import type { JsonSchema } from '../../../src/machinery/settings/schema-check.ts';

/** Only what `--help` shows. */
function* commands(command: Command, name: string): Generator<string> {
  const help = command.createHelp();
  yield name;
  for (const { long } of help.visibleOptions(command)) yield `${name} ${long}`;
  for (const below of help.visibleCommands(command)) yield* commands(below, `${name} ${below.name()}`);
}

function* keys(part: JsonSchema, path: string): Generator<string> {
  for (const [name, inner] of Object.entries(part.properties ?? {})) {
    yield `${path}${name}`;
    yield* keys(inner, `${path}${name}.`);
  }
}

/** The commands, options and configuration keys of this checkout. */
export const surface = (): string[] => [
  ...commands(kontikiProgram(), 'kontiki'),
  ...keys(schema as JsonSchema, 'configuration '),
];
