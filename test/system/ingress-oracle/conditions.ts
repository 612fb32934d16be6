/** Requests about a difference, from which known-differences.ts builds its conditions. Pure. */
import type { Difference } from './compare.ts';
import { annotationOf, hostOf, type IngressPath, pathsOf, type SiteIngress } from './site.ts';

/** Whether the outcomes differ in this way. Each pattern must match a whole outcome. */
export const outcomes = ({ aspect, ours, theirs }: Difference, ourPattern: string, theirPattern: string) =>
  aspect === 'outcome' && new RegExp(`^(${ourPattern})$`).test(ours!) && new RegExp(`^(${theirPattern})$`).test(theirs!);

export const requestPath = ({ probe }: Difference) => probe.target.split('?')[0]!;
export const requestHost = ({ probe }: Difference) => probe.host.toLowerCase().replace(/\.?(:\d+)?$/, '');

/** The rule that nginx has chosen. Without a path, it is the one for unmatched requests. */
export function ruleOf({ site, nginx }: Difference): { ingress?: SiteIngress | undefined; path?: IngressPath | undefined } {
  const [name, index] = nginx?.rule?.split(' ') ?? [];
  const ingress = site.ingresses.find(({ metadata }) => metadata.name === name);
  return { ingress, path: ingress && pathsOf(ingress)[Number(index)] };
}

const hasAnnotation = (ingress: SiteIngress | undefined, names: RegExp) =>
  Object.keys(ingress?.metadata.annotations ?? {}).some((name) => names.test(name));

/** Whether the Ingress of that rule has an annotation whose name matches. */
export const ruleHas = (difference: Difference, names: RegExp) => hasAnnotation(ruleOf(difference).ingress, names);

export const siteHas = ({ site }: Difference, names: RegExp) => site.ingresses.some((one) => hasAnnotation(one, names));

/** The Ingresses with another rule for the path and host of nginx's rule, of any path type. */
export function rivalsOf(difference: Difference): SiteIngress[] {
  const { ingress, path } = ruleOf(difference);
  const trimmed = (rule: IngressPath) => rule.path.replace(/\/$/, '');
  if (!ingress || !path) return [];

  return difference.site.ingresses.filter(
    (other) =>
      !annotationOf(other, 'canary') &&
      hostOf(other) === hostOf(ingress) &&
      pathsOf(other).some((rule) => rule !== path && trimmed(rule) === trimmed(path)),
  );
}

/** Whether a text is among the site's Traefik objects. */
export const mentions = ({ site }: Difference, text: string) => JSON.stringify(site.others).includes(text);
