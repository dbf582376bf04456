/** Makes the private fields of a subclass appear on the given object. */
class OnObject {
  constructor(object: object) {
    return object;
  }
}

export interface HiddenField<Value> {
  get(object: object): Value | undefined;
  set(object: object, value: Value): void;
}

/** Works like a `WeakMap`, whose entries would slow every garbage collection of a busy application. */
export function hiddenField<Value>(): HiddenField<Value> {
  const ofFrozen = new WeakMap<object, Value>();
  return class Field extends OnObject {
    #value: Value | undefined;

    static get(object: object): Value | undefined {
      return #value in object ? object.#value : ofFrozen.get(object);
    }

    static set(object: object, value: Value): void {
      if (#value in object) object.#value = value;
      else if (Object.isExtensible(object)) new Field(object).#value = value;
      else ofFrozen.set(object, value);
    }
  };
}
