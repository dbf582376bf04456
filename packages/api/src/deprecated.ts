/** Names of earlier releases that the server still accepts or sends. */

/** Renamed keys of the configuration, each with its present name. They are read with a warning. */
export const renamedKeys: Readonly<Record<string, string>> = {
  'limits.store_bytes_in_flight': 'limits.request_bytes_in_flight',
};

/** Parts of a score that clients may still add up. They contribute nothing. */
export const retiredScoreParts = { associations: 0 } as const;
