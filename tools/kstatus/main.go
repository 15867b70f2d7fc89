// Command kstatus reads a stream of JSON objects and prints the status that Flux would compute for each,
// followed by the result of the Argo CD health script in its argument.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	lua "github.com/yuin/gopher-lua"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	luajson "layeh.com/gopher-json"
	"sigs.k8s.io/cli-utils/pkg/kstatus/status"
)

func main() {
	for decoder := json.NewDecoder(os.Stdin); decoder.More(); {
		var object unstructured.Unstructured
		if err := decoder.Decode(&object); err != nil {
			log.Fatal(err)
		}
		result, err := status.Compute(&object)
		if err != nil {
			log.Fatal(err)
		}
		health, err := argoHealth(&object, os.Args[1])
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(result.Status, health)
	}
}

func argoHealth(object *unstructured.Unstructured, script string) (lua.LValue, error) {
	state := lua.NewState()
	defer state.Close()
	data, err := object.MarshalJSON()
	if err != nil {
		return nil, err
	}
	value, err := luajson.Decode(state, data)
	if err != nil {
		return nil, err
	}
	state.SetGlobal("obj", value)
	if err := state.DoString(script); err != nil {
		return nil, err
	}
	return state.GetField(state.Get(-1), "status"), nil
}
