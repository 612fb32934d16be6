/**
 * A YAML lexer that lets flow collections and quoted scalars continue at any indentation, as Kubernetes' parser does. The library
 * requires their lines to be indented deeper than the parent, but only inside a block. So each multi-line one is lexed as the
 * start of a document. Pure.
 */
import { CST, Lexer } from 'yaml';

export function* looseLexemes(text: string): Generator<string, void> {
  for (let at = 0; at < text.length;) at = yield* untilFlowEnds(text, at);
}

/** Lexes through the next multi-line flow collection or quoted scalar, and returns its end offset. */
function* untilFlowEnds(text: string, from: number): Generator<string, number> {
  let at = from;
  let level = 0;
  let previous = '';
  // The lexer starts a document for each text, but later parts continue the first one.
  let begun = from === 0;
  for (const lexeme of new Lexer().lex(text.slice(from))) {
    if (lexeme === CST.DOCUMENT && !begun) {
      begun = true;
      continue;
    }
    if (level === 0 && previous !== CST.SCALAR && /^["'[{]/.test(lexeme)) {
      const flow = flowLexemes(text.slice(at));
      if (flow.some((part) => part.includes('\n'))) {
        yield* flow;
        return at + flow.reduce((sum, part) => sum + lengthOf(part), 0);
      }
    }
    yield lexeme;
    level = levelAfter(lexeme, level);
    at += lengthOf(lexeme);
    previous = lexeme;
  }
  return text.length;
}

/** The lexemes of the flow collection or quoted scalar that a text begins with. */
function flowLexemes(text: string): string[] {
  const lexemes: string[] = [];
  let level = 0;
  for (const lexeme of new Lexer().lex(text)) {
    if (lexeme === CST.DOCUMENT) continue;
    lexemes.push(lexeme);
    level = levelAfter(lexeme, level);
    if (level === 0) break;
  }
  return lexemes;
}

function levelAfter(lexeme: string, level: number): number {
  if (lexeme === '[' || lexeme === '{') return level + 1;
  if (lexeme === ']' || lexeme === '}') return Math.max(0, level - 1);
  return lexeme === CST.FLOW_END ? 0 : level;
}

/** The lexer's control markers are not part of the text. */
const marks = new Set<string>([CST.DOCUMENT, CST.FLOW_END, CST.SCALAR]);
const lengthOf = (lexeme: string) => (marks.has(lexeme) ? 0 : lexeme.length);
