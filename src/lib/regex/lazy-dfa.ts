/**
 * Tells whether a long text contains a match, with about one lookup for each character. It remembers where each set of threads has
 * led, as RE2 does.
 */
import { countSteps } from '../step-limit.ts';
import { word } from './classes.ts';
import { holds, type Program } from './pike-vm.ts';

/** All are forgotten at this many, which bounds the memory. */
const transitionsMax = 20_000;
const [newline, space, letter] = [10, 32, 97];

interface State {
  /** The steps that follow the last character, sorted. */
  steps: readonly number[];
  /** A character that assertions take for the last one. None at the start of the text. */
  before: readonly number[];
  next: Map<number, State | 'match'>;
}

export function hasMatch(program: Program, points: Int32Array): boolean {
  const states = new Map<string, State>();
  let transitions = 0;
  let state: State = { steps: [], before: [], next: new Map() };

  countSteps(2 * points.length);
  for (const point of points) {
    let next = state.next.get(point);
    if (!next) {
      if (++transitions % transitionsMax === 0) states.clear();
      next = successor(program, state, point, states);
      state.next.set(point, next);
    }
    if (next === 'match') return true;
    state = next;
  }
  return stepsAfter(program, state, []) === 'match';
}

function successor(program: Program, state: State, point: number, states: Map<string, State>): State | 'match' {
  const steps = stepsAfter(program, state, [point]);
  if (steps === 'match') return steps;

  const before = point === newline ? newline : word(point) ? letter : space;
  const key = `${before} ${steps.join()}`;
  return states.getOrInsertComputed(key, () => ({ steps, before: [before], next: new Map() }));
}

/** Follows the state's threads and a new one over the next character, of which there is none at the end of the text. */
function stepsAfter({ steps }: Program, state: State, next: [number] | []): number[] | 'match' {
  const around = Int32Array.from([...state.before, ...next]);
  const reached = new Set([0, ...state.steps]);
  const after: number[] = [];

  countSteps(100);
  for (const number of reached) {
    countSteps(15);
    const step = steps[number]!;
    if (step.kind === 'match') return 'match';
    if (step.kind === 'jump') reached.add(step.to);
    else if (step.kind === 'split') reached.add(step.first).add(step.second);
    else if (step.kind === 'assertion') {
      if (holds(step.assertion, around, state.before.length)) reached.add(number + 1);
    } else if (next.length > 0 && step.test(next[0]!)) after.push(number + 1);
  }
  return after.sort((a, b) => a - b);
}
