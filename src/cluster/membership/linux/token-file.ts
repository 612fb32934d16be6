/** The join token that a person gives a new machine. In the list of processes, everybody on the machine could read it. */
import { createReadStream } from 'node:fs';
import { errorMessage } from '../../../lib/errors.ts';
import { NodeError } from '../../../lib/node-error.ts';

/** Much more than a token has; what is longer is another file. */
const charactersMax = 4_096;

/** `file` may be `-`, for standard input. Throws NodeError 'JoinRefused' when there is none: a machine that has lost its data may return without. */
export async function readGivenToken(file: string): Promise<string> {
  const isInput = file === '-';
  const name = isInput ? 'standard input' : file;
  if (isInput && process.stdin.isTTY) process.stderr.write('join token: ');
  let text = '';
  try {
    for await (const chunk of isInput ? process.stdin : createReadStream(file)) {
      text += chunk;
      if (text.length > charactersMax || text.trimStart().includes('\n')) break;
    }
  } catch (error) {
    throw new NodeError('JoinRefused', `cannot read the join token: ${errorMessage(error)}`, { file }, error);
  }
  const [token = ''] = text.trim().split('\n');
  if (token === '')
    throw new NodeError('JoinRefused', `${name} contains no join token; create one on a member with: kontiki token create`);
  return token.trim();
}
