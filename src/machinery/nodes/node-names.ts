/** Each member has a record under this prefix and its node name. The API finds removals by it in the history. */
export const nodeNamePrefix = '/kontiki/node-names/';
