package sets

// RemovedMax is how many members one SREM removes that stands for a SPOP.
const RemovedMax = removedMax
