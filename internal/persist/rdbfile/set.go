package rdbfile

var setType = dataType{
	name: "set", parts: 1,
	reads: []layout{
		typeSet:         counted(oneString),
		typeIntset:      packed{walkIntset, 1, oneWord},
		typeSetListpack: packed{walkListpack, 1, oneWord},
	},
	writes: typeSet, element: (*encoder).string,
}
