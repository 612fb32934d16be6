/** Reads the join token from a file or the environment. As an argument, every user of the host could read it. */

import { createReadStream } from 'node:fs';
import { errorMessage } from '../../../lib/errors.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { decodeText, fileText } from '../../../lib/text/text-encoding.ts';

/** Far longer than any token; a longer file is the wrong one. */
const bytesMax = 8_192;

/**
 * `file` may be `-` for stdin. Throws NodeError 'JoinRefused' when there is no token: a node that has lost its data may rejoin
 * without one.
 */
export async function readGivenToken(file: string): Promise<string> {
  const isInput = file === '-';
  const name = isInput ? 'standard input' : file;
  if (isInput && process.stdin.isTTY) process.stderr.write('join token: ');
  let bytes = Buffer.alloc(0);
  let text: string;
  try {
    for await (const chunk of isInput ? process.stdin : createReadStream(file)) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > bytesMax || decodeText(bytes).text.trimStart().includes('\n')) break;
    }
    text = fileText(name, bytes);
  } catch (error) {
    throw new NodeError('JoinRefused', `cannot read the join token: ${errorMessage(error)}`, { file }, error);
  }
  const [token = ''] = text.trim().split('\n');
  if (token === '')
    throw new NodeError('JoinRefused', `${name} contains no join token; create one on a member with: kontiki token create`);
  return token.trim();
}
