/** The little that `up` needs to know of a Dockerfile. Pure. */
import { firstPosition } from '../../lib/collections/binary-search.ts';
import { tryParse } from '../../lib/collections/json.ts';

interface Instruction {
  /** In upper case. Empty for a comment or a blank line. */
  keyword: string;
  operands: string;
  /** With its continuation lines and here-documents. */
  source: string;
}

function instructionsOf(text: string): Instruction[] {
  const continuation = /^#\s*escape\s*=\s*`/im.test(text) ? /`\s*$/ : /\\\s*$/;
  const isBlank = (line: string) => /^\s*(#|$)/.test(line);
  const lines = text.split('\n');
  const positionsByText = Map.groupBy(lines.keys(), (index) => lines[index]!.trim());

  const instructions: Instruction[] = [];
  for (let at = 0; at < lines.length;) {
    const start = at++;
    let [joined, last] = ['', isBlank(lines[start]!) ? '' : lines[start]!];
    for (let continues = continuation.test(last); continues && at < lines.length; at++) {
      if (isBlank(lines[at]!)) continue;
      joined += last.replace(continuation, '');
      last = lines[at]!;
      continues = continuation.test(last);
    }
    joined += last;

    for (const [, delimiter] of joined.matchAll(/\s<<-?["']?(\w+)/g)) {
      const positions = positionsByText.get(delimiter!) ?? [];
      const end = positions[firstPosition(positions, (index) => index >= at)];
      if (end !== undefined) at = end + 1;
    }

    const [, keyword = '', operands = ''] = /^(\w+)\s+(.*)$/s.exec(joined.trim()) ?? [];
    instructions.push({ keyword: keyword.toUpperCase(), operands, source: lines.slice(start, at).join('\n') });
  }
  return instructions;
}

function stageOf({ operands }: Instruction): { base: string; name: string | undefined } {
  const [base = '', , name] = operands.split(/\s+/).filter((word) => !word.startsWith('--'));
  return { base, name: name?.toLowerCase() };
}

/** What `FROM` and `COPY --from` name, apart from the file's own stages. */
export function baseImagesOf(text: string): string[] {
  const instructions = instructionsOf(text);
  const stages = instructions.filter(({ keyword }) => keyword === 'FROM').map(stageOf);
  const copied = instructions.flatMap(
    ({ keyword, operands }) => (keyword === 'COPY' && /--from=(\S+)/.exec(operands)?.[1]) || [],
  );
  const names = new Set(stages.map(({ name }) => name));
  return [...stages.map(({ base }) => base), ...copied].filter((image) => !names.has(image));
}

export const hasInsecureStep = (text: string): boolean =>
  instructionsOf(text).some(({ keyword, operands }) => keyword === 'RUN' && /^(--\S+\s+)*--security=insecure\s/.test(operands));

/** Puts `CMD` and `ENTRYPOINT` after a `SHELL` into exec form. Buildah would run them with /bin/sh. */
export function withExplicitShell(text: string): string {
  const shells = new Map<string | undefined, unknown>();
  let stage: string | undefined;

  const rewritten = instructionsOf(text).map((instruction) => {
    const { keyword, operands, source } = instruction;
    if (keyword === 'FROM') {
      const { base, name } = stageOf(instruction);
      shells.set(name, shells.get(base.toLowerCase()));
      stage = name;
    }
    if (keyword === 'SHELL') shells.set(stage, tryParse(operands));

    const shell = shells.get(stage);
    const isShellForm = ['CMD', 'ENTRYPOINT'].includes(keyword) && !Array.isArray(tryParse(operands));
    return isShellForm && Array.isArray(shell) ? `${keyword} ${JSON.stringify([...shell, operands])}` : source;
  });
  return rewritten.join('\n');
}
