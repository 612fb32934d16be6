/** The client ignores keys in an endpoint's URL, and the endpoint is shown wherever the settings are. Pure. */
export function whyEndpointIsRefused(endpoint: unknown): string | undefined {
  const url = typeof endpoint === 'string' ? URL.parse(endpoint) : null;
  if (!url?.username && !url?.password) return undefined;
  return 'contains keys: remove them, and give them as the access key ID and the secret access key';
}
