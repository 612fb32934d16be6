import { kontikiProgram } from '../../../src/cli/program.ts';

/** What the command writes to standard output. */
export async function printed(...words: string[]): Promise<string> {
  const { stdout } = process;
  const write = stdout.write;
  let text = '';
  stdout.write = ((piece: string) => {
    text += piece;
    return true;
  }) as typeof write;
  try {
    await kontikiProgram().parseAsync(words, { from: 'user' });
  } finally {
    stdout.write = write;
  }
  return text;
}
