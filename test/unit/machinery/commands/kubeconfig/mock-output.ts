/** Runs a command in this process against a mock API, and returns what it prints. */
import { kontikiProgram } from '../../../../../src/cli/program.ts';
import { stderr, stdout } from '../../../../../src/cli/terminal/streams.ts';
import { kubeconfigOf, withMockApi } from './mock-api.ts';

export async function outputAgainst(respond: (requested: string) => object, ...words: string[]): Promise<string> {
  const pieces: string[] = [];
  const writes = [stdout.write, stderr.write] as const;
  stdout.write = stderr.write = (piece: string) => void pieces.push(piece);
  try {
    await withMockApi(respond, async ({ cluster, write }) => {
      const kubeconfig = write('config', kubeconfigOf('shop', cluster, { token: 'abc' }));
      await kontikiProgram().parseAsync([...words, '--kubeconfig', kubeconfig], { from: 'user' });
    });
  } finally {
    [stdout.write, stderr.write] = writes;
  }
  return pieces.join('');
}
