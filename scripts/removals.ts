/** Finds code that removes directory trees, or gives a reason to destroy data. docs/contributing/data-removal.md has the rule. Pure. */

export const removalModule = 'src/lib/removal.ts';
export const removalPage = 'docs/contributing/data-removal.md';

const fsRemoval = '(?:rm|rmSync|rmdir|rmdirSync)';
const call = new RegExp(`\\b${fsRemoval}(?:['"]\\])?\\(`, 'g');
/** Only literal options can be checked. */
const harmlessOptions = /^\{(\s*(force|maxRetries|retryDelay)(:\s*\w+)?\s*,?)*\s*\}$/;
/** A call under another name could not be found. */
const alias = new RegExp(
  `\\b${fsRemoval}(?: as |: \\w+[^{}\\n]*\\} =|\\.(?:call|apply|bind)\\()|(?:= |\\()(?:\\w+\\.)*${fsRemoval}[;)]`,
  'g',
);

/** The rest of a command: one line of a script, or a list of arguments over several lines. */
const rest = String.raw`(?:[,[\\]\s*\n|[^;&|\n])*?`;
const commands = [
  new RegExp(String.raw`(?<![\w-])rm(?=['"\s])${rest}['"\s](?:-[a-zA-Z]*[rR][a-zA-Z]*|--recursive)\b`, 'g'),
  new RegExp(String.raw`\bfind(?=['"\s])${rest}['"\s](?:-delete|-exec(?:dir)?['",\s]+rm)\b`, 'g'),
  /\b(?:rmtree|remove_tree|rimraf)\b/g,
];

/** Only whole comments and whole lines: `/*` and `#` also occur in embedded scripts. */
const withoutComments = (code: string) =>
  code.replace(/^ *\/\*[\s\S]*?\*\//gm, (comment) => comment.replace(/[^\n]/g, '')).replace(/^ *(\/\/|# ).*/gm, '');

/** The arguments of the call whose list starts at `from`. */
function argumentsAt(code: string, from: number): string[] {
  const found = [''];
  let depth = 0;
  for (const [token] of code.slice(from).matchAll(/'[^'\n]*'|"[^"\n]*"|`[^`]*`|[\s\S]/g)) {
    if ('([{'.includes(token)) depth++;
    if (')]}'.includes(token) && --depth < 0) break;
    if (token === ',' && depth === 0) found.push('');
    else found[found.length - 1] += token;
  }
  return found.map((each) => each.trim()).filter(Boolean);
}

/** The lines, from 1, of TypeScript, shell or Perl that may remove recursively. */
export function linesRemovingTrees(text: string): number[] {
  const code = withoutComments(text);
  const calls = [...code.matchAll(call)].filter(({ 0: start, index }) => {
    const [path = '', options] = argumentsAt(code, index + start.length);
    return path.startsWith('...') || (options !== undefined && !harmlessOptions.test(options));
  });
  const others = [alias, ...commands].flatMap((pattern) => [...code.matchAll(pattern)]);
  const lines = [...calls, ...others].map(({ index }) => code.slice(0, index).split('\n').length);
  return [...new Set(lines)].sort((a, b) => a - b);
}

/** Whether a file imports a function that takes a `RemovalReason`, or calls the Host's. */
export function destroysData(text: string): boolean {
  if (/\bfiles\.removeData\(/.test(text)) return true;
  const imports = [...text.matchAll(/^import ([^;]*?) from '[^']*\/removal\.ts'/gm)];
  return imports.some(([, names = '']) => /\*|\b(destroy|removeData|removeDataSync)\b/.test(names));
}
