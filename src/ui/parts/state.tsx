import { stateKind } from './state-codes.ts';

/** A status as the server reports it. The colour only repeats the text. */
export function State({ text }: { text: string }) {
  return <span class={`state ${stateKind(text)}`}>{text}</span>;
}
