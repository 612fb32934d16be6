/** Hides the values in a Secret's YAML until the user requests them. */
import { useState } from 'preact/hooks';
import { withoutSecretValues } from '../client/object-text.ts';

/** `id` names the object: the values of another one are hidden again. `mask` is undefined if nothing is hidden. */
export function useSecretMask(isSecret: boolean, id: string) {
  const [shownId, setShownId] = useState<string>();
  const isShown = shownId === id;
  const toggle = isSecret && (
    <button type="button" onClick={() => setShownId(isShown ? undefined : id)}>
      {isShown ? 'Hide values' : 'Show values'}
    </button>
  );
  return { mask: isSecret && !isShown ? withoutSecretValues : undefined, toggle };
}
