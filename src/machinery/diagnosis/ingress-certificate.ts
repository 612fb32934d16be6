/** A certificate in the response of `kontiki why` about an Ingress. `forbidden`: the caller may not read its Secret. */
export type IngressCertificate = { secret: string } & (
  | { state: 'read'; hosts: string[]; issuer: string; expiresMs: number }
  | { state: 'unusable'; why: string }
  | { state: 'forbidden' }
);
