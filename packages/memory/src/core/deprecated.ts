/** Names of release af5a3e8 for associations over tags and names. A recall does not use them. */

/** Settings that are accepted and ignored. */
export interface AssociationTuning {
  /** @deprecated Has no effect. `otherTagsShare` and `relatedShare` weigh tags and related words. */
  readonly associationWeight?: number;
  /** @deprecated Has no effect. */
  readonly associationSeedsMax?: number;
  /** @deprecated Has no effect. */
  readonly associationLinksMax?: number;
  /** @deprecated Has no effect. */
  readonly associationFanMax?: number;
}

const associationDefaults: Required<AssociationTuning> = {
  associationWeight: 0,
  associationSeedsMax: 10,
  associationLinksMax: 8,
  associationFanMax: 64,
};

/** Adds the settings that are missing. They are not enumerable, so JSON and comparisons do not see them. */
export function withAssociationTuning<Tuning extends object>(tuning: Tuning): Tuning & Required<AssociationTuning> {
  for (const [name, value] of Object.entries(associationDefaults))
    if (!(name in tuning)) Object.defineProperty(tuning, name, { value });
  return tuning as Tuning & Required<AssociationTuning>;
}

/** Adds `associations` to the parts of a score. It is not enumerable. */
export function withAssociations<Parts extends object>(parts: Parts): Parts & { readonly associations: number } {
  return Object.defineProperty(parts, 'associations', { value: 0 }) as Parts & { readonly associations: number };
}
