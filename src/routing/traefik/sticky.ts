/** Reads the `sticky.cookie` of a route's Service. Pure. */
import { asName } from '../checked.ts';
import type { AffinityCookie } from '../model.ts';
import type { StickyCookie } from './types.ts';

/** Traefik converts texts too. */
const isOn = (flag: unknown) => flag === true || flag === 'true' || flag === '1';

export const affinityCookieOf = ({ name = '', secure, httpOnly }: StickyCookie): AffinityCookie => ({
  name: asName(/^[\w-]{1,253}$/.test(name) ? name : 'INGRESSCOOKIE'),
  ...(isOn(secure) && { secure: true }),
  ...(isOn(httpOnly) && { httpOnly: true }),
});
