/** Follows the leads of an explanation, so that no response sends the user to another `why`, or in a circle. */
import { adviceText } from '../machinery/diagnosis/advice.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import { requestedObject } from './explained-kinds.ts';
import { type Explanation, joinDiagnoses, type Lead, type Suggestion } from './explanation.ts';
import type { Sources } from './sources.ts';

/** With the object in question. Further leads are dropped. */
const objectsMax = 6;

const isLead = (suggestion: Suggestion | undefined): suggestion is Lead => typeof suggestion === 'object' && 'of' in suggestion;
const keyOf = ({ kind, metadata }: KubeObject) => `${kind}/${metadata.namespace}/${metadata.name}`;

/** `explanation` is that of `object`. `seen`: the objects and causes so far, each of which counts once. */
export async function followed(
  explanation: Explanation,
  object: KubeObject | undefined,
  sources: Sources,
  seen = { objects: new Set<string>(), causes: new Set<string>() },
): Promise<Explanation> {
  const causes = explanation.causes
    ?.filter(({ why }) => !seen.causes.has(why))
    .map((one) => (isLead(one.fix) ? { ...one, fix: undefined } : one));
  if (object) seen.objects.add(keyOf(object));
  for (const { why } of causes ?? []) seen.causes.add(why);

  let whole: Explanation = { ...explanation, causes, fixes: explanation.fixes.filter((one) => !isLead(one)) };
  for (const { of, namespace } of explanation.fixes.filter(isLead)) {
    const { resource, name, explain } = requestedObject(of);
    const next = seen.objects.size < objectsMax ? await sources.find(resource, namespace, name) : undefined;
    if (!next || seen.objects.has(keyOf(next))) continue;

    const theirs = await followed(await explain(next, sources), next, sources, seen);
    whole = joined(whole, theirs, `${resource.kind} ${name}`);
  }
  return whole;
}

/** The sentences of `theirs` say "it" of another object, so each gets that object's name. */
function joined(own: Explanation, theirs: Explanation, about: string): Explanation {
  const named = (advice: Suggestion): Suggestion =>
    typeof advice === 'string' ? `for ${about}, ${advice}` : { ...advice, text: `${advice.text} (for ${about})` };

  const causes = theirs.causes?.map((one) => ({ ...one, why: `${about}: ${one.why}`, fix: one.fix && named(one.fix) }));
  const lines = causes?.length ? [] : theirs.why.slice(0, 1);
  const fixes = theirs.fixes.filter((one) => !own.fixes.some((known) => adviceText(known) === adviceText(one)));

  const { event, log, isStuck } = theirs;
  return {
    ...own,
    ...joinDiagnoses([own, { causes, event, log, isStuck }]),
    why: [...own.why, ...lines.map((text) => `${about} is ${theirs.state}: ${text}`)],
    fixes: [...own.fixes, ...fixes.map(named)],
  };
}
