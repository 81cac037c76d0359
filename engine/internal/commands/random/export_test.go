package random

// Sparse says up to which part of all ranks few are drawn.
const Sparse = sparse
