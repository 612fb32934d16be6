/** Whether a member holds the state, asked of another one. */
import { decodeJson } from '../lib/bytes.ts';

export interface HoldsAnswer {
  type: 'holds';
  holds: boolean;
}

export const holdsQuestion = (peer: string): Uint8Array => Buffer.from(JSON.stringify({ type: 'holds', peer }));

/** A machine of an earlier release does not know the question. It obeys every member itself, so its cluster does until all are upgraded. */
export function holdsAnswer(bytes: Uint8Array): boolean {
  const answer = decodeJson<Partial<HoldsAnswer>>(bytes);
  return answer.type !== 'holds' || answer.holds === true;
}
