/** `npm run generate -- machine-code`: assembles src/agent/runtime/assembly into assembled.json, so that a build needs no assembler. */
import { execFileSync } from 'node:child_process';
import { constants as fileConstants, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { codeAddress } from '../src/agent/runtime/executable.ts';
import { denials } from '../src/agent/runtime/trial-program.ts';

const sourceDir = 'src/agent/runtime/assembly';
const outputFile = `${sourceDir}/assembled.json`;

const toolPrefixes = { x64: 'x86_64-linux-gnu', arm64: 'aarch64-linux-gnu' };

/** These have the same values on both architectures. */
const { EACCES, EPERM } = constants.errno;
const { SIGCHLD, SIGWINCH } = constants.signals;
const { O_CREAT, O_RDONLY, O_WRONLY } = fileConstants;
const exitCodes = Object.fromEntries(Object.entries(denials).map(([name, { exitCode }]) => [`DENIED_${name}`, exitCode]));

interface Program {
  source: string;
  symbols: Record<string, number>;
}

const programs: Record<string, Program> = {
  pause: { source: 'pause', symbols: { SIGCHLD, CODE_ADDRESS: codeAddress } },
  start: { source: 'launcher', symbols: {} },
  gate: { source: 'launcher', symbols: { GATE: 1 } },
  trial: { source: 'trial', symbols: { EACCES, EPERM, SIGCHLD, SIGWINCH, O_CREAT, O_RDONLY, O_WRONLY, ...exitCodes } },
  exit: { source: 'trial', symbols: { ONLY_EXIT: 1 } },
};

function assemble({ source, symbols }: Program, architecture: string, toolPrefix: string): string {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'kontiki-assembly-'));
  const [object, linked] = [join(dir.path, 'object'), join(dir.path, 'linked')];
  const definitions = Object.entries(symbols).map(([name, value]) => `--defsym=${name}=${value}`);

  const run = (tool: string, ...args: string[]) => execFileSync(`${toolPrefix}-${tool}`, args);
  run('as', '--fatal-warnings', ...definitions, '-o', object, `${sourceDir}/${source}.${architecture}.s`);
  // The assembler would leave a misspelled symbol as zeros. The linker refuses it.
  run('ld', '--entry=0', '-o', linked, object);
  run('objcopy', '--output-target=binary', '--only-section=.text', linked);
  return readFileSync(linked, 'hex');
}

/** The hexadecimal code of each program, by architecture. */
export function assembleAll(): Record<string, Record<string, string>> {
  const all: Record<string, Record<string, string>> = {};
  for (const [architecture, toolPrefix] of Object.entries(toolPrefixes)) {
    const codes = Object.entries(programs).map(([name, program]) => [name, assemble(program, architecture, toolPrefix)]);
    all[architecture] = Object.fromEntries(codes);
  }
  return all;
}

if (import.meta.main) writeFileSync(outputFile, `${JSON.stringify(assembleAll(), undefined, 2)}\n`);
