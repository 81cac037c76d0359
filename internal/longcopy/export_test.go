package longcopy

// CountYields returns how often f yields.
var CountYields = countYields
