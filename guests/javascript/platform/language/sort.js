// Sorts as Node does, also if the comparator breaks the rules.
//
// Much code has comparators such as `a < b ? -1 : 0` or `a > b ? 1 : -1`, and the language leaves their results open.
// Node only ever asks whether a later item is less than an earlier one. So we ask the same question, and only that.

const { sort: sortArray } = Array.prototype;

/** Returns a sorted copy of an array. */
function sortCopy(items, compare) {
  const byIndex = (a, b) => {
    if (a > b) return compare(items[a], items[b]) < 0 ? -1 : 1;
    return compare(items[b], items[a]) < 0 ? 1 : -1;
  };
  return sortArray.call([...items.keys()], byIndex).map((index) => items[index]);
}

function replaceSort(prototype) {
  const { sort, toSorted } = prototype;

  prototype.sort = function (compare) {
    if (typeof compare !== "function") return sort.call(this, compare);

    // The comparator never sees `undefined`. Those items come last, and only the gaps of a sparse array follow them.
    const [items, { length }] = [[], this];
    let count = 0;
    for (let at = 0; at < length; at++) {
      if (this[at] !== undefined) items.push(this[at]);
      if (at in this) count++;
    }

    const sorted = sortCopy(items, compare);
    for (let at = 0; at < count; at++) this[at] = sorted[at];
    for (let at = count; at < length; at++) delete this[at];
    return this;
  };

  prototype.toSorted = function (compare) {
    if (typeof compare !== "function") return toSorted.call(this, compare);
    return (prototype === Array.prototype ? Array.from(this) : this.slice()).sort(compare);
  };
}

replaceSort(Array.prototype);
replaceSort(Object.getPrototypeOf(Uint8Array.prototype));
